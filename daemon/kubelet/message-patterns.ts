// The failures that other programs report only as text, without a code of their own. The kubelet decides on their words only by this table.
// A match chooses a diagnosis, a remedy, or whether to report or retry. Never delete data on one: any release may change the words.
// An error can quote a pod or its image, so a match on a pod's error may explain that pod, but never judge the node.
export const messagePatterns = {
  /** Runtimes give most failures of a pull the code Unknown. */
  pull: {
    /** The registry has delivered, and the rest of the error can quote the names of the image's files. */
    unpacking: /failed to (extract|register) layer|unpacking failed|processing tar file/,
    shortName: /no unqualified-search registries|short name mode is enforcing/,
    diskFull: /no space left/,
    endsWithFullDisk: /no space left on device(: unknown|\))?\s*$/,
    /** containerd 2.3.9 and later refuse a redirect to plain HTTP, or to another class of address. It may follow `dial tcp`. */
    blockedRedirect: /callscreen: blocked /,
    plainHttp: /HTTP response to HTTPS client/,
    untrusted: /x509: /,
    otherPlatform: /no match for platform|no matching manifest|no image found in/,
    rateLimited: /toomanyrequests|Too Many Requests/i,
    denied:
      /401 Unauthorized|403 Forbidden|access denied|access to the resource is denied|no basic auth credentials|unauthorized: |authentication required/,
    notFound: /not found|manifest unknown|name unknown/,
    unreachable: /dial (tcp|udp)|no such host|timeout|deadline exceeded/i,
  },
  /** Other failures of CRI calls with the code Unknown, and of streams. */
  runtime: {
    mountNotShared: /is mounted on .* is not a shared (or slave )?mount/,
    /** The CNI plugin host-local, whose words every runtime passes on. */
    podRangeFull: /no IP addresses available/,
    forwardedConnectionReset: /^error forwarding port \d+ to pod \w+, uid .*: (connection reset by peer|broken pipe)$/,
  },
  /** containerd's errors for the kubelet's own checks and images. Never match these against the error of a pod. */
  ownCall: {
    hostShortage:
      /no space left|quota exceeded|read-only file system|too many (open files|links)|cannot allocate memory/,
    /** containerd misses a snapshot or a blob that its database has, or finds one that its database lacks. */
    damagedImport:
      /parent snapshot \S+ does not exist|failed to stat parent|missing parent|bucket(?: does not exist)?: not found|blob not found|content digest \S+ not found|unmarshal image config|unexpected commit|ctr: .*(?:invalid desc|invalid character|unexpected end of JSON|wrong diff id|invalid tar header)|snapshot "\S+": already exists|io\.containerd\.(?:snapshotter|content)\S+: (?:no such file|file exists|input\/output|too many levels|directory not empty)/,
  },
  /** The output of a containerd that did not start. */
  containerdStart: {
    /** A log entry, unless it is about containerd's own start. Other entries can quote pods and images. */
    otherLogEntry:
      /^(?:time="[^"]*" )?level=(?!fatal)\w+ msg=(?!"(?:Status failed|failed to load plugin|skip loading plugin|could not use snapshotter)).*\n?/gm,
    /** bbolt refuses a database or panics on it, or the CRI service finds its records inconsistent. */
    damagedState:
      /invalid database|invalid UUID|^go\.etcd\.io\/bbolt\.|failed to recover state: failed to (reserve|get metadata)/m,
    /** containerd calls the end of inotify's instances "too many open files", and of its watches "no space left on device". */
    inotifyExhausted: /fsnotify watcher|failed to watch/,
  },
  /** The programs that probe the host have one exit code for a refusal and for a passing failure. */
  hostRefuses: {
    nesting: /not permitted|permission denied|too revealing/i,
    systemdBus: /Failed to connect|not installed/,
    overlay: /^mount: (?!.*(No space|quota))/,
    veth: /Unknown device type|not supported/,
    nftables:
      /Could not process rule: (Operation not supported|No such file)|Protocol not supported|cache initialization failed: Invalid argument|type "nat" is not supported/,
  },
  /** `mount` without the NFS client: util-linux's words, then BusyBox's. */
  noNfsClient: /helper program|unknown filesystem type|didn't pass remote address|No such device/,
  /** OpenSSL, of an answer in plain HTTP. Node gives any failed handshake the code EPROTO. */
  plainHttpAnswer: /wrong version number|packet length too long/,
} as const;
