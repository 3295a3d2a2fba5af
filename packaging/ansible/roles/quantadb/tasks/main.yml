---
- name: Bring the cluster to the state that the inventory describes
  any_errors_fatal: true
  block:
    - name: Survey the machines
      ansible.builtin.import_tasks: survey.yml
      vars:
        quantadb_purpose: site

    - name: Read what the servers had before their adoption
      quantadb_step:
        run: [takeover, inherit]
      delegate_to: "{{ quantadb_testator or inventory_hostname }}"
      when: quantadb_testator != ''
      check_mode: false
      no_log: true
      register: quantadb_inheritance

    - name: Check the users and databases against the cluster
      quantadb_step:
        run: [objects, check]
        input: {users: "{{ quantadb_users }}", databases: "{{ quantadb_databases }}"}
      delegate_to: "{{ quantadb_origin or inventory_hostname }}"
      when: quantadb_origin != '' and not quantadb_adopted
      check_mode: false
      run_once: true  # noqa: run-once

    - name: Show the changes
      ansible.builtin.include_tasks: preview.yml
      when: ansible_check_mode and quantadb_own.found == 'own'

    - name: Make the changes
      when: not ansible_check_mode
      block:
        - name: Install
          ansible.builtin.import_tasks: install.yml

        - name: Configure
          ansible.builtin.import_tasks: configure.yml

        - name: Run the cluster
          ansible.builtin.import_tasks: run.yml
