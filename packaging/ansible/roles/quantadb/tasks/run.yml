---
- name: Permit the creation of the cluster
  quantadb_step:
    run: [create, permit]
  when: quantadb_is_new and inventory_hostname == quantadb_founder

- name: Wait for the cluster
  quantadb_step:
    run: [member, await, "{{ quantadb_machines | join(',') }}", "{{ quantadb_voters | join(',') }}"]
  register: quantadb_state

- name: Forbid a second cluster
  quantadb_step:
    run: [create, formed]
    input: {formed: "{{ quantadb_formed }}"}
  when: quantadb_is_new

- name: Set the cluster's settings
  quantadb_step:
    run: [objects, settings]
    input: {settings: "{{ quantadb_cluster_values }}"}
  delegate_to: "{{ quantadb_primary }}"
  when: quantadb_cluster_settings | length > 0
  run_once: true  # noqa: run-once

# A rolling restart leaves out the members without data.
- name: Find the members that need a turn of their own
  ansible.builtin.set_fact:
    quantadb_needs_checksums: "{{ quantadb_lacks_checksums }}"
    quantadb_is_due: >-
      {{ quantadb_own.outdated or quantadb_own.old_minor or quantadb_state.facts.old or quantadb_lacks_checksums
         or quantadb_state.facts.pending and not quantadb_has_data }}
  vars:
    quantadb_lacks_checksums: >-
      {{ (quantadb_adopt | bool or quantadb_adopted | length > 0) and quantadb_checksums | bool and not quantadb_state.facts.checksums }}

- name: Compare the members before they get checksums
  quantadb_step:
    run: [turn, verify]
  when: inventory_hostname == quantadb_primary and ansible_play_batch | map('extract', hostvars, 'quantadb_needs_checksums') is any

- name: Upgrade one member at a time, and the primary last
  ansible.builtin.include_tasks: upgrade.yml
  loop: "{{ quantadb_due | reject('eq', quantadb_primary) | list + quantadb_due | select('eq', quantadb_primary) | list }}"
  loop_control:
    loop_var: quantadb_turn
  vars:
    quantadb_due: >-
      {{ ansible_play_batch | sort | map('extract', hostvars) | selectattr('quantadb_is_due') | map(attribute='inventory_hostname') | list }}

- name: Restart the members whose settings need it
  quantadb_step:
    run: [member, restart]
  when: "[inventory_hostname] == quantadb_pending[:1]"
  ignore_errors: true
  register: quantadb_outcome
  vars:
    quantadb_pending: >-
      {{ ansible_play_batch | reject('in', quantadb_guests) | map('extract', hostvars)
         | selectattr('quantadb_state.facts.pending') | map(attribute='inventory_hostname') | list }}

- name: Undo a failed restart
  ansible.builtin.import_tasks: undo.yml

- name: Keep the new files, and find the primary
  quantadb_step:
    run: [member, keep, "{{ quantadb_machines | join(',') }}", "{{ quantadb_voters | join(',') }}"]
  register: quantadb_state

- name: Provide the address for clients
  when: quantadb_address != '' and quantadb_has_data
  block:
    # A machine that its peers do not know yet would claim the address too, so these reload before it starts.
    - name: Configure keepalived
      ansible.builtin.script:
        cmd: >-
          address.sh {{ quantadb_own.major }}
          {{ quantadb_peers | reject('eq', quantadb_own.address) | join(',') | quote }}
          ADDRESS={{ quantadb_address }} PRIORITY={{ 200 - quantadb_machines.index(inventory_hostname) }}
          ROUTER_PORT={{ quantadb_parameters['quantadb.router_port'] | default(9432) | int }}
          {{ quantadb_address_parameters.items() | map('join', '=') | map('quote') | join(' ') }}
      register: quantadb_result
      changed_when: "'changed: ' in quantadb_result.stdout"

    - name: Start keepalived
      ansible.builtin.systemd:
        name: keepalived
        state: started
        enabled: true

- name: Work on the primary
  ansible.builtin.import_tasks: primary.yml
  delegate_to: "{{ quantadb_primary }}"
  run_once: true  # noqa: run-once

- name: Check the address for clients
  ansible.builtin.import_tasks: holder.yml
  when: quantadb_address != ''
