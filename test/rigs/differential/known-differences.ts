/** A difference that does not fail a run: one in a `line` of the report, for a request with such a `title`. */
export interface KnownDifference {
  readonly why: string;
  readonly title?: RegExp;
  readonly line: RegExp;
}

const any = /^/;
/** Both servers refuse the request. */
const otherWords = /^(extra|missing) cause (?!500 Internal)/;
const managers = /\.metadata\.managedFields/;

/** Differences from 1.34 in the parts that have not been compared with 1.38 yet: `BALSA_SHOW_KNOWN=newer` shows which remain. */
const newer: readonly KnownDifference[] = [
  { why: 'shards of lists', title: /^publication/, line: /\.shardSelector is/ },
  { why: 'rules for restarting containers', title: /restartPolicyRules/, line: any },
  { why: 'resizing whole pods', title: /^update\/resize .*spec\.resources/, line: any },
  {
    why: 'resources of suspended jobs',
    title: /^(update|apply) Job#1/,
    line: /spec\.template(\.spec)?: .* field is immutable/,
  },
  { why: 'deprecation of external IPs', line: /externalIPs is deprecated/ },
  {
    why: 'columns of accounts and nodes',
    title: /(ServiceAccount#|Node#.*nodeInfo).* as a table/,
    line: /^\.(columnDefinitions|rows)/,
  },
  {
    why: 'words for missing values',
    line: /^\w+ cause \S*(maxReplicas:|(spec|limitResponse)\.type: (Required|Unsupported value: "": .*"(Exempt|Queue)")|(river|rivers\[\d\]\.name|attacher): Invalid value: "")/,
  },
  { why: 'words for what is wrong with devices', title: / (Resource(Claim|Slice)|DeviceClass)/, line: otherWords },
  { why: 'counters in slices of their own', title: /ResourceSlice.*(Counters|spec(\.devices)?=)/, line: any },
  {
    why: 'owners of metadata written through a status',
    title: /^update\/status CustomResourceDefinition/,
    line: managers,
  },
  {
    why: 'the version in the Status of a deletion, a binding or an eviction',
    title: /DELETE|binding|eviction/,
    line: /^(\S+responseObject)?\.metadata\.resourceVersion is "<any>", not undefined$/,
  },
  { why: 'a Status for an unknown path', line: /^extra cause 404 404 page not found$/ },
];

/** Balsa is meant to differ. */
const meant: readonly KnownDifference[] = [
  {
    why: "a new claim's data source is kept or refused, where upstream drops it",
    title: /PersistentVolumeClaim#.*dataSource/,
    line: any,
  },
  {
    why: 'who writes a status does not come to own what that path leaves alone',
    title: /^update\/status (ServiceCIDR|ResourceClaim)/,
    line: managers,
  },
  {
    why: 'what is in the daemon: metrics, DNS, ingress, its controllers, and their roles',
    line: /metrics\.k8s\.io|^\S+(balsa|coredns|kubeadm|metrics-reader|migrator|v1\.apiregistration)\S* is \{|^extra permission system:|kubernetes\.spec\.ports\[0\]\.targetPort/,
  },
  {
    why: 'the server itself checks the types of policies',
    title: / ValidatingAdmissionPolicy#/,
    line: /^\.status\.(observedGeneration|typeChecking)|managedFields\S*\/status/,
  },
  {
    why: "a pod's httpGet gets no default protocol, because stored pods lack it and their spec is immutable",
    line: /httpGet\.protocol is undefined, not "HTTP1"/,
  },
  {
    why: 'fields that the original has off by default are kept',
    title: /stopSignal|seLinuxChangePolicy|StatefulSet.*maxUnavailable/,
    line: any,
  },
  {
    why: 'bad input gets a 4xx where the original fails',
    title: /runtimeClassName|Service#.*spec\.ports=|pods: POST .*kind: A|Job#.* spec(\.completions)?=/,
    line: /^the original gives|^\w+ cause/,
  },
  {
    why: 'dry runs check addresses and ports as real writes do',
    title: / Service#.*(clusterIP|[nN]odePort)/,
    line: / cause spec\.\S*(clusterIPs|[nN]odePort)/,
  },
  {
    why: 'a resize adds no other resources, and a volume has one source',
    title: /^update\/resize|PersistentVolume#.*flexVolume/,
    line: /only cpu and memory|more than 1 volume|flexVolume/,
  },
  {
    why: 'a changed template of a ReplicationController is warned of, as those of other workloads are',
    title: /^(update|apply) ReplicationController/,
    line: /^extra warning 299 - "spec\.template/,
  },
  {
    why: 'a limit that is a fraction stays one beside a whole number',
    title: /^(custom|definitions): .*(ratio: 0,|multipleOf: 0\.5)/,
    line: /factor MultipleOf|less than or equal to 1(\.5)?$/,
  },
  {
    why: 'the scale of a custom resource can be applied',
    title: /^custom: APPLY .*scale/,
    line: /^verdict: missing cause 500/,
  },
  {
    why: 'a list or map whose last entry an apply takes away is empty, where the original makes it null and refuses that',
    title: /^Thing# history/,
    line: /^verdict: missing cause \S+ Invalid value: "null"|is \{\}, not null$/,
  },
  {
    why: 'no warnings come of an attempt that was made on an old state of the object',
    title: /^PodTemplate# history/,
    line: /^missing warning .*duplicate port/,
  },
  {
    why: 'no cell without a column',
    title: / IPAddress#.* as a table/,
    line: /^\.rows\[0\]\.cells is (\[.*)\], not \1,"<age>"\]$/,
  },
  {
    why: 'a list that the schema requires is empty, not null',
    line: /\.(limits|\w*[rR]ules|drivers) is \[\], not null/,
  },
  {
    why: "a binding's condition says which generation it has seen",
    title: /^(pods|watches):/,
    line: /conditions\[\d\]\.observedGeneration is 1, not undefined/,
  },
  { why: 'a change of the UID shows the value', line: /^\w+ cause metadata\.uid: .*field is immutable$/ },
  { why: 'a refused impersonation shows no Go struct', line: /without impersonating/ },
  { why: 'an ID token must name somebody', title: /^tokens: .*an empty name/, line: any },
  { why: 'a webhook that fails is named', title: /^delegation: .*broken/, line: /status 400.*unknown reason/ },
  { why: 'a path is passed on as it came', title: /^aggregation: a read/, line: /a%2Fb/ },
  {
    why: 'audit records say why a read was refused',
    title: /^audit of (\w+: GET|matching: >)/,
    line: /^\.\w+\.(responseStatus\.(status|reason|message|details) is |responseObject is \{"kind":"Status").*, not undefined$/,
  },
  {
    why: 'audit records show what was refused for its unknown fields',
    title: /^audit of \w+: POST \S+fieldValidation=Strict/,
    line: /^\.\w+\.(requestObject|objectRef\.name) is .*, not undefined$/,
  },
  {
    why: 'audit records name an object that cannot be decoded',
    title: /^audit of \w+: POST/,
    line: /^\.\w+\.objectRef\.name is .*, not undefined$/,
  },
  {
    why: 'status, scale and watches of a deprecated version are noted as deprecated too',
    title: /^audit of (custom|versions): GET \S+(\/status$|\/scale$|watch=)/,
    line: /deprecated is "true", not undefined$/,
  },
  {
    why: 'more is served: tables of subresources, selectors of ReplicaSets and nodes',
    title:
      /^update\/(finalize|approval|status (APIService|CustomResourceDefinition|ResourceClaim)).* table|(replicasets|nodes)\?fieldSelector/,
    line: /^verdict: missing cause 40[06]/,
  },
];

/** Nobody has made these the same yet. */
const left: readonly KnownDifference[] = [
  {
    why: 'a definition whose conditions are emptied has null for them',
    title: /^update\/status CustomResourceDefinition#.*status\.conditions=\[\]/,
    line: /^\.status\.conditions is null/,
  },
  {
    why: 'managers of empty lists, of fields that are dropped, and of what is never stored',
    title: /=\[\]|secrets|clusterTrustBundle|podCertificate|Lease#|^webhooks: .*scale/,
    line: managers,
  },
  {
    why: 'no new generation comes of an empty value in the place of none, or of a field that is dropped',
    title:
      /(NetworkPolicy|WebhookConfiguration)#.*=(\[\]|\{\})|caBundle=""|ValidatingWebhookConfiguration#1|deprecatedTopology/,
    line: /^\.metadata\.generation/,
  },

  {
    why: 'a dry run does not hand back the selfLink that it was sent',
    title: /^(update|apply).* metadata\.selfLink/,
    line: /^\.metadata\.selfLink is undefined/,
  },
  {
    why: 'webhooks see more: uid and version of an object that was sent without, each name of a collection that is deleted',
    title: /^webhooks: (PUT|DELETE \$c\?)/,
    line: /^\.(object\.metadata\.|name )/,
  },
  {
    why: 'a dry run of autoscaling/v1 does not show current metrics as an annotation',
    title: /currentCPUUtilization/,
    line: /^\.metadata/,
  },
  {
    why: 'OpenAPI does not say that options and events of watches are kinds of every group',
    title: /^\/openapi/,
    line: /(DeleteOptions|WatchEvent)\S+kind is undefined/,
  },
  { why: 'permissions for paths that Balsa lacks', line: /^missing permission \S+ \/\/(flagz|statusz) / },
  {
    why: 'of faults in the syntax of CEL the first is told, and texts that a function cannot read in fewer words',
    title:
      /^expressions: .*(self\.i = |& self\.b$|"a" 1|\(,\)|== "(a|\\d")$|#|`|find\("\(|"1\.2\.[x3]"\)\.\w+\(\) == \d$|authorizer)/,
    line: otherWords,
  },
  {
    why: "a denial does not begin with its authorizer's name",
    title: /^(access|escapes): .* (as:v|\$node|\{spec: \{user: v)/,
    line: /^\w+ cause 403 .*User ".*" cannot |^\.status\.reason is "(.*)", not "rbac: \1"$/,
  },
  {
    why: 'a Secret that an account may not mount is refused in the words of 1.36',
    line: /^\w+ cause 403 .* does not reference (that secret|them)$/,
  },
  {
    why: 'CEL suggests no similar name',
    title: /math\.abs|cel\.bind|Object\{\} ==/,
    line: /^\w+ cause .*undeclared reference/,
  },
  {
    why: 'some rules that both refuse have a lower estimated cost',
    title: /^expressions: /,
    line: /^\w+ cause .*estimated rule cost.* exceeds budget by factor/,
  },
  {
    why: 'both refuse, and the original adds that a number does not fit its format, or that a deletion cannot be set',
    title: /^definitions: |^corners: .*apiservices/,
    line: /^missing cause .*(value must be of type|deletionTimestamp: .*immutable)/,
  },
  {
    why: 'OpenAPI gives elements a default, and lacks the newer unions',
    title: /^\/openapi/,
    line: /(items|additionalProperties)\.default is .*, not undefined$|x-kubernetes-unions\S* is undefined/,
  },
  { why: 'the hashes of some stored versions', line: /storageVersionHash/ },
  {
    why: 'why a token is refused is said in other words',
    title: /^tokens: .*(forged|odd|not valid yet|in words)/,
    line: /^\.review\.error is ".*", not "/,
  },
  {
    why: 'headers that no client reads',
    title: /^(audit of|aggregation: a re[df])/,
    line: /^\.headers\.(x-content-type-options|vary|cache-control is "public"|x-kubernetes-pf)/,
  },
  {
    why: 'audit records show options, empty values and unknown fields of a patch otherwise',
    title: /^audit of/,
    line: /\.requestObject(\.(kind|apiVersion|metadata(\.managedFields|\S+behavior)?|spec\.expirationSeconds) is| is undefined.*Gadget)|mutated\\":false|patch\.webhook.*\/kind/,
  },
  {
    why: 'both refuse, with more causes or other words',
    title: new RegExp(
      [
        'Pod#.* spec.(schedulingGates=|containers=|\\S+metadata.uid)',
        'Service#.*ipFamilies',
        'Job#.* (metadata.name|spec=|spec.template)',
        'allocatedResources=',
        '^apply .* metadata.name=',
        'Namespace#0 metadata.deletionTimestamp',
        'PersistentVolumeClaim#2 spec.resources.requests=',
        'requestMappings=',
        'PersistentVolume#.*nodeAffinity',
        'update ControllerRevision',

        'clientConfig.service',
        'spec.variables',
        '^served: GET /apis/apps/v1 accept',
        '^policies: > .*JSONPatch\\{z',
        '^definitions: > metadata: .*kind:',

        'spec.request=',
        'CustomResourceDefinition#',
        'update EndpointSlice.*addressType',
        '^(kinds|pods): GET .*(proxy/|/log)$',
        '^escapes: .*(phase: Lost|\\.\\.%2F|services/new/status)',
      ].join('|'),
    ),
    line: otherWords,
  },
];

/** `BALSA_SHOW_KNOWN=left`: the differences of that list are printed as if they were new. */
const knownDifferences: readonly KnownDifference[] = Object.entries({ newer, meant, left })
  .filter(([sort]) => sort !== process.env['BALSA_SHOW_KNOWN'])
  .flatMap(([sort, rows]) => rows.map((row) => ({ ...row, why: `${sort}: ${row.why}` })));

/** Undefined: the difference is not known. */
export const reasonFor = (title: string, line: string): KnownDifference | undefined =>
  knownDifferences.find((known) => known.line.test(line) && (known.title?.test(title) ?? true));
