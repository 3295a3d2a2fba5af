---
- name: Bring the cluster to the state that the inventory describes
  any_errors_fatal: true
  block:
    - name: Check the variables
      ansible.builtin.import_tasks: check.yml

    - name: Survey the machines
      ansible.builtin.import_tasks: survey.yml

    - name: Install
      ansible.builtin.import_tasks: install.yml
      when: not ansible_check_mode

    - name: Configure
      ansible.builtin.import_tasks: configure.yml
      when: not ansible_check_mode or quantadb_own.cluster_id != ''

    - name: Run the cluster
      ansible.builtin.import_tasks: run.yml
      when: not ansible_check_mode
