/**
 * The commands of balsactl by task, each with its line of `balsactl --help`. If a user types one of these commands
 * after `balsad`, balsad suggests balsactl.
 */
export const balsactlCommands: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  'Find out what is wrong': {
    status: 'show whether the cluster and its pods are healthy',
    why: 'find out why something does not work, and what to do',
    silence: 'silence a problem of status for a time',
    logs: 'print the logs of a pod or workload',
    events: 'list recent events',
    top: 'show the CPU and memory usage of nodes and pods',
    trace: 'show which step of a rollout took the time',
    console: 'open the web console',
    doctor: 'check that this machine can run a node',
    daemon: "print a server's own log",
    'support-bundle': 'collect logs and settings for a bug report',
  },
  'View and change objects': {
    get: 'list objects, or print them as YAML or JSON',
    describe: 'show objects with their events',
    explain: 'show the documentation of a kind or field',
    apply: 'create or update objects from files',
    edit: 'change an object in your editor',
    label: 'set or remove labels',
    annotate: 'set or remove annotations',
    delete: 'delete objects',
    history: 'show who changed an object, and how',
    undo: 'take back a change or a deletion',
  },
  'Run applications': {
    run: 'start a single pod',
    scale: 'set the number of replicas',
    rollout: 'watch, pause, restart or roll back a rollout',
    exec: 'run a command in a container',
    attach: "connect to a container's input and output",
    'port-forward': 'forward local ports to a pod or Service',
    image: 'load images onto nodes without a registry',
  },
  'Back up and restore': {
    snapshot: "save and restore the cluster's objects and keys",
    volume: 'list, back up, restore and move volumes',
  },
  'Manage the cluster': {
    config: "show and change the cluster's settings",
    access: 'give a colleague or CI access to a namespace',
    token: 'manage the tokens with which nodes join',
    node: 'cordon, drain and remove nodes',
    member: "manage the servers that store the cluster's data",
    leader: 'make another server the leader',
    upgrade: 'upgrade all nodes, one at a time',
    plugin: "list and remove the cluster's plugins",
    compact: 'discard the old versions of all objects',
  },
  'Manage certificates and keys': {
    cert: "list a server's certificates and when they expire",
    ca: "replace the cluster's certificate authorities",
    'secrets-encrypt': 'show or replace the key that encrypts Secrets',
  },
  'Set up': {
    install: 'install and start a node on this machine',
    uninstall: 'remove the node from this machine',
    kubeconfig: 'give your user and kubectl access to the cluster',
    migrate: 'move a k3s, k0s, MicroK8s or kubeadm cluster to Balsa',
    dev: 'start throwaway clusters for development and tests',
    completion: 'set up tab completion in bash, zsh or fish',
  },
};
