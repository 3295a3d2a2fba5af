---
- name: Compare the files
  ansible.builtin.template:
    src: "{{ item.src }}"
    dest: /etc/postgresql/{{ quantadb_own.instance }}/{{ item.dest }}
    owner: postgres
    group: postgres
    mode: "0640"
  loop:
    - {src: pg_hba.conf.j2, dest: pg_hba.conf}
    - {src: quantadb.conf.j2, dest: conf.d/quantadb-ansible.conf}
