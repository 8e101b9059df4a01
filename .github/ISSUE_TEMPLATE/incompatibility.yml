name: Incompatibility
description: A chart, an operator or a client works on Kubernetes or k3s, but not on Balsa.
body:
  - type: input
    id: elsewhere
    attributes:
      label: Where does it work?
      description: The distribution and its version. docs/reference/limits.md lists the known differences.
    validations:
      required: true
  - type: textarea
    id: steps
    attributes:
      label: What did you run, and what differs on Balsa?
      description: The program and its version, with its values or the smallest manifest that shows the difference.
    validations:
      required: true
  - type: textarea
    id: bundle
    attributes:
      label: Support bundle
      description: >-
        Run `sudo balsactl support-bundle` on a server, and on any node that is down, and attach the file.
        It has the cluster's status, settings and events, and each node's options, checks and logs.
        It has no Secrets, ConfigMaps, pods' specs or pods' logs, and quoted passwords and keys are hidden.
        **Look through it first:** names, addresses and paths stay, and so may short or common values and a Secret's former values.
        If you cannot share it, say so, and give the output of `balsad --version` and `balsactl doctor`.
    validations:
      required: true
