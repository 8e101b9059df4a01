/** Words of 1.34, and those of 1.36 for them. */
export const rewordings: readonly (readonly [RegExp, string])[] = [
  [/must be no more than (\d+) characters/g, 'must be no more than $1 bytes'],
  [/admissionregistration\.k8s\.io\/v1beta1/g, 'admissionregistration.k8s.io/v1'],
  [/a qualified name must/g, 'a valid label key must'],
  [/Invalid value: \\"(object|array)\\": failed rule/g, 'Invalid value: failed rule'],
];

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

/** Balsa follows sources that are newer than the program it is compared with. */
const newer: readonly KnownDifference[] = [
  {
    why: 'fields, kinds and required fields',
    title: /^\/openapi|^\/apis(\/admissionreg|$)/,
    line: /^\S+ is \{.*, not undefined$|\.required is|\.enum is \[|list-type is undefined/,
  },
  { why: 'shards of lists', title: /openapi|^publication/, line: /\.shardSelector is/ },
  {
    why: 'pods with a user namespace may unmask /proc',
    title: /^standards/,
    line: /^missing warning .*baseline:latest\S+ procMount/,
  },
  { why: 'words for a review without attributes', line: /exactly one of nonResourceAttributes|in combination with/ },
  {
    why: "a pod's own requests are completed after those of its containers",
    title: /^quotas: .*resources: \{limits/,
    line: /maximum cpu usage per Pod/,
  },
  { why: 'stored versions', line: /storageVersionHash/ },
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
    why: 'the generation that a binding has seen',
    title: /^(pods|watches):/,
    line: /conditions\[\d\]\.observedGeneration/,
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
    why: "CEL's list extension may be used in new expressions",
    title: /^expressions: .*(sort|reverse\(\)\.|lists\.)/,
    line: /x-kubernetes-validations|^missing cause/,
  },
  {
    why: 'a rule that fails shows the value, not its type',
    title: /^definitions: .*\$rules/,
    line: /\.default: (Invalid value: (1|"integer"): |Duplicate value)/,
  },
  { why: 'integers of custom resources have a size', line: /Checked value must be of type integer/ },
  { why: 'impersonation without a user is a bad request', line: /without impersonating/ },
  {
    why: 'the version in the Status of a deletion, a binding or an eviction',
    title: /DELETE|binding|eviction/,
    line: /^(\S+responseObject)?\.metadata\.resourceVersion is "<any>", not undefined$/,
  },
  { why: 'a Status for an unknown path', line: /^extra cause 404 404 page not found$/ },
  { why: 'a get with a bad version is invalid', line: /cause (500 )?resourceVersion: Invalid value: "a"/ },
  { why: 'words for minimums', line: /^extra cause \S+ Too (short|few):|in body should (be|have) at least/ },
  { why: 'an empty overhead is admitted', line: /missing cause 403 .*Pod Overhead set without/ },
  { why: 'a range of a negative size fails', line: /lists\.range: size must be non-negative/ },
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
  {
    why: 'permissions for features that Balsa lacks',
    line: /^missing permission \S+ \S*devicetaintrules/,
  },
  {
    why: 'of faults in the syntax of CEL the first is told, and texts that a function cannot read in fewer words',
    title:
      /^expressions: .*(self\.i = |& self\.b$|"a" 1|\(,\)|== "(a|\\d")$|#|`|find\("\(|"1\.2\.[x3]"\)\.\w+\(\) == \d$|authorizer)/,
    line: otherWords,
  },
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
