# The groups of k3s-ansible. See docs/guide/ansible.md.
k3s_cluster:
  children:
    server:
      hosts:
        192.0.2.11:
    agent:
      hosts:
        192.0.2.12:
        192.0.2.13:
  vars:
    ansible_user: debian
    # One for each architecture, each with its .sha256 file and install.sh beside it.
    balsa_archives: [/path/to/balsa-0.7.0-linux-amd64.tar.gz]
    # balsa_server_args: --max-pods 200
    # balsa_agent_args: --node-label site=shop
