---
- name: Record that the cluster exists
  ansible.builtin.copy:
    content: |
      # Written by Ansible.  Servers that have all lost their data must not form an empty cluster.
      quantadb.found = never
    dest: "{{ quantadb_etc }}/conf.d/quantadb-formed.conf"
    mode: "0644"
