// Random objects of every kind, as the official Go client writes and reads them:
//
//	random emit SEED COUNT    prints COUNT of each kind, one a line, as JSON and as protobuf
//	random check              reads such lines and says where the two are not the same object
package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand"
	"os"
	"slices"
	"strconv"
	"strings"

	"sigs.k8s.io/randfill"

	apiextensions "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/api/apitesting/fuzzer"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/resource"
	metafuzzer "k8s.io/apimachinery/pkg/apis/meta/fuzzer"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/apimachinery/pkg/util/diff"
	"k8s.io/client-go/kubernetes/scheme"
)

type line struct {
	APIVersion string          `json:"apiVersion"`
	Kind       string          `json:"kind"`
	Protobuf   []byte          `json:"protobuf"`
	JSON       json.RawMessage `json:"json"`
}

var serializers = protobuf.NewSerializer(scheme.Scheme, scheme.Scheme)

func main() {
	if err := apiextensions.AddToScheme(scheme.Scheme); err != nil {
		panic(err)
	}
	if os.Args[1] == "check" {
		check()
		return
	}
	seed, _ := strconv.ParseInt(os.Args[2], 10, 64)
	count, _ := strconv.Atoi(os.Args[3])
	emit(seed, count)
}

// values are zero often: those are what gets lost.
func values(serializer.CodecFactory) []any {
	return []any{
		func(value *int64, c randfill.Continue) { *value = c.Int63n(1<<40) * int64(c.Intn(2)) },
		func(value *int32, c randfill.Continue) { *value = c.Int31() * int32(c.Intn(2)) },
		func(value *resource.Quantity, c randfill.Continue) {
			*value = resource.MustParse([]string{"0", "100m", "2Gi", "1500"}[c.Intn(4)])
		},
		func(value *apiextensions.JSONSchemaProps, c randfill.Continue) {
			length, minimum, preserve := int64(c.Intn(2)), float64(c.Intn(2)), c.Bool()
			*value = apiextensions.JSONSchemaProps{
				Type: "object", Nullable: c.Bool(), MinLength: &length, Minimum: &minimum, XPreserveUnknownFields: &preserve,
				Enum:                 []apiextensions.JSON{{Raw: []byte(`0`)}, {Raw: []byte(`""`)}},
				Properties:           map[string]apiextensions.JSONSchemaProps{"a": {Type: "string"}},
				Items:                &apiextensions.JSONSchemaPropsOrArray{Schema: &apiextensions.JSONSchemaProps{Type: "string"}},
				AdditionalProperties: &apiextensions.JSONSchemaPropsOrBool{Allows: c.Bool()},
			}
		},
	}
}

func emit(seed int64, count int) {
	var kinds []schema.GroupVersionKind
	for kind := range scheme.Scheme.AllKnownTypes() {
		if kind.Version != runtime.APIVersionInternal && !strings.HasSuffix(kind.Kind, "List") && !strings.HasSuffix(kind.Kind, "Options") && kind.Kind != "WatchEvent" {
			kinds = append(kinds, kind)
		}
	}
	slices.SortFunc(kinds, func(a, b schema.GroupVersionKind) int { return strings.Compare(a.String(), b.String()) })
	filler := fuzzer.FuzzerFor(fuzzer.MergeFuzzerFuncs(metafuzzer.Funcs, values), rand.NewSource(seed), scheme.Codecs)
	filler.NumElements(1, 2) // an empty list is none on the wire
	out := json.NewEncoder(os.Stdout)
	for range count {
		for _, kind := range kinds {
			object, err := scheme.Scheme.New(kind)
			if err != nil {
				panic(err)
			}
			filler.Fill(object)
			object.GetObjectKind().SetGroupVersionKind(kind)
			var wire bytes.Buffer
			if err := serializers.Encode(object, &wire); err != nil {
				continue // has no protobuf form
			}
			text, err := json.Marshal(object)
			if err != nil {
				panic(err)
			}
			version, name := kind.ToAPIVersionAndKind()
			if err := out.Encode(line{version, name, wire.Bytes(), text}); err != nil {
				panic(err)
			}
		}
	}
}

func check() {
	failed := false
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, 64<<20)
	for lines.Scan() {
		var line line
		if err := json.Unmarshal(lines.Bytes(), &line); err != nil {
			panic(err)
		}
		kind := schema.FromAPIVersionAndKind(line.APIVersion, line.Kind)
		wanted, err := scheme.Scheme.New(kind)
		if err != nil {
			panic(err)
		}
		if err := json.Unmarshal(line.JSON, wanted); err != nil {
			panic(err)
		}
		found, _, err := serializers.Decode(line.Protobuf, nil, nil)
		if err != nil {
			failed = true
			fmt.Println(kind, err)
			continue
		}
		wanted.GetObjectKind().SetGroupVersionKind(kind)
		found.GetObjectKind().SetGroupVersionKind(kind)
		if !equality.Semantic.DeepEqual(wanted, found) {
			failed = true
			fmt.Println(kind, diff.Diff(wanted, found))
		}
	}
	if failed {
		os.Exit(1)
	}
}
