name: Bug
description: Balsa fails, or does not do what the manual says. Report a vulnerability privately instead, as SECURITY.md describes.
body:
  - type: textarea
    id: steps
    attributes:
      label: What did you do?
      description: The commands and manifests, and how Balsa was installed.
    validations:
      required: true
  - type: textarea
    id: result
    attributes:
      label: What happened, and what did you expect?
      description: If one object is affected, add the output of `balsactl why` for it.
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
