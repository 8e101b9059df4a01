// The logic of examples/plugins/pod-policy.ts as admission webhooks. They keep their connections, and decode only what they read.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

type container struct {
	Name      string
	Image     string
	Resources struct{ Limits map[string]string }
}

type pod struct {
	Metadata struct{ Labels map[string]string }
	Spec     struct{ InitContainers, Containers []container }
}

func (p pod) containers() []container { return slices.Concat(p.Spec.InitContainers, p.Spec.Containers) }

type request struct {
	UID       string
	Operation string
	UserInfo  struct{ Groups []string }
	Object    pod
	OldObject pod
}

type object = map[string]any

func mutate(r *request, response object) {
	if _, has := r.Object.Metadata.Labels["team"]; has || r.Operation != "CREATE" {
		return
	}
	team := "none"
	for _, group := range r.UserInfo.Groups {
		if strings.HasPrefix(group, "team-") {
			team = group
			break
		}
	}
	add := object{"op": "add", "path": "/metadata/labels/team", "value": team}
	if r.Object.Metadata.Labels == nil {
		add = object{"op": "add", "path": "/metadata/labels", "value": object{"team": team}}
	}
	response["patch"], _ = json.Marshal([]object{add})
	response["patchType"] = "JSONPatch"
}

var tagged = regexp.MustCompile(`:[^/]+$`)

func validate(r *request, response object) {
	var warnings []string
	for _, c := range r.Object.containers() {
		if slices.ContainsFunc(r.OldObject.containers(), func(old container) bool { return old.Image == c.Image }) {
			continue
		}
		if strings.HasSuffix(c.Image, ":latest") || !tagged.MatchString(c.Image) {
			response["allowed"] = false
			response["status"] = object{"code": 403, "message": c.Image + " needs a fixed tag"}
			return
		}
		if _, has := c.Resources.Limits["memory"]; !has {
			warnings = append(warnings, fmt.Sprintf("the container %s has no memory limit", c.Name))
		}
	}
	response["warnings"] = warnings
}

func serve(hook func(*request, object)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var review struct{ Request request }
		if err := json.NewDecoder(r.Body).Decode(&review); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		response := object{"uid": review.Request.UID, "allowed": true}
		hook(&review.Request, response)
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(object{"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": response})
	}
}

func main() {
	listen, cert, key := flag.String("listen", "", ""), flag.String("cert", "", ""), flag.String("key", "", "")
	flag.Parse()
	http.Handle("/mutate", serve(mutate))
	http.Handle("/validate", serve(validate))
	log.Fatal(http.ListenAndServeTLS(*listen, *cert, *key, nil))
}
