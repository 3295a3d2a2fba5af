---
# The steps compare the servers with their files, and use no handlers, whose notifications an interrupted run loses.
- name: Start or reload the server
  ansible.builtin.script:
    cmd: "{{ quantadb_member }} start {{ 'backups' if quantadb_backup else '' }}"
  register: quantadb_result
  changed_when: "'changed: ' in quantadb_result.stdout"

- name: Permit the creation of the cluster
  ansible.builtin.script:
    cmd: "{{ quantadb_member }} permit"
  when: quantadb_cluster_ids | length == 0 and inventory_hostname == quantadb_voters[0]
  changed_when: true

- name: Wait for the cluster
  ansible.builtin.script:
    cmd: "{{ quantadb_member }} await {{ quantadb_machines | join(',') }} {{ quantadb_voters | join(',') }}"
  register: quantadb_state
  changed_when: false

- name: Protect a new cluster
  when: quantadb_cluster_ids | length == 0
  block:
    - name: Forbid a second cluster
      ansible.builtin.import_tasks: formed.yml

    - name: Reload the server
      ansible.builtin.command: pg_ctlcluster {{ quantadb_own.major }} main reload
      changed_when: true

- name: Upgrade one member at a time, and the primary last
  ansible.builtin.include_tasks: upgrade.yml
  loop: "{{ quantadb_due | reject('eq', quantadb_primary) | list + quantadb_due | select('eq', quantadb_primary) | list }}"
  loop_control:
    loop_var: quantadb_turn
  vars:
    quantadb_due: "{{ quantadb_outdated | select('in', ansible_play_batch) | list }}"

# A single task would go on with the next machine after a failure.
- name: Restart the members whose settings need it
  ansible.builtin.include_tasks: restart.yml
  loop: "{{ ansible_play_batch }}"
  loop_control:
    loop_var: quantadb_turn

- name: Provide the address for clients
  when: quantadb_address != ''
  block:
    # A machine that its peers do not know yet would claim the address too, so these reload before it starts.
    - name: Configure keepalived
      ansible.builtin.script:
        cmd: >-
          address.sh {{ quantadb_own.major }}
          {{ quantadb_peers | reject('eq', quantadb_own.address) | join(',') | quote }}
          ADDRESS={{ quantadb_address }} PRIORITY={{ 200 - quantadb_machines.index(inventory_hostname) }}
          ROUTER_PORT={{ quantadb_settings['quantadb.router_port'] | default(9432) | int }}
          {{ quantadb_address_parameters.items() | map('join', '=') | map('quote') | join(' ') }}
      register: quantadb_result
      changed_when: "'changed: ' in quantadb_result.stdout"

    - name: Start keepalived
      ansible.builtin.systemd:
        name: keepalived
        state: started
        enabled: true

- name: Find the primary
  ansible.builtin.script:
    cmd: "{{ quantadb_member }} await {{ quantadb_machines | join(',') }} {{ quantadb_voters | join(',') }}"
  run_once: true  # noqa: run-once
  register: quantadb_state
  changed_when: false

- name: Work on the primary
  ansible.builtin.import_tasks: primary.yml
  delegate_to: "{{ quantadb_primary or inventory_hostname }}"
  run_once: true  # noqa: run-once

- name: Check the address for clients
  ansible.builtin.import_tasks: holder.yml
  when: quantadb_address != ''
