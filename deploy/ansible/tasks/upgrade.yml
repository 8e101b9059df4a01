- name: Make a directory for the archives
  ansible.builtin.tempfile: { state: directory, path: /var/tmp, prefix: balsa. }
  register: balsa_work

- name: Upgrade
  block:
    - name: Copy the archives
      ansible.builtin.copy: { src: "{{ item.0 }}{{ item.1 }}", dest: "{{ balsa_work.path }}/", mode: "0600" }
      loop: "{{ balsa_settings.archives | product(['', '.sha256']) | list }}"

    - name: Upgrade one node at a time, after a snapshot in /root
      ansible.builtin.shell:
        cmd: >-
          /opt/balsa/current/bin/balsactl upgrade --snapshot-dir=/root
          {{ balsa_settings.archives | map('basename') | map('quote') | join(' ') }} </dev/null
        chdir: "{{ balsa_work.path }}"
      changed_when: true
  always:
    - name: Remove the archives
      ansible.builtin.file: { path: "{{ balsa_work.path }}", state: absent }
