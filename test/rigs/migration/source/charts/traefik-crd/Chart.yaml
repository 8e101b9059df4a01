apiVersion: v2
name: traefik-crd
version: 0.1.0
description: Has the names of what k3s installs, and routes nothing.
