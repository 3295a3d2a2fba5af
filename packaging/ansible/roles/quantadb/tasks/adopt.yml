---
- name: Prepare the primary
  quantadb_step:
    run: [takeover, begin]
  when: inventory_hostname == quantadb_origin

- name: Restart one server at a time, and the primary last
  ansible.builtin.include_tasks: move.yml
  loop: "{{ quantadb_adopted | sort(attribute='standby', reverse=true) | map(attribute='name') | list }}"
  loop_control:
    loop_var: quantadb_turn

- name: Join the standbys
  vars:
    # A primary that an interrupted run has left stopped is the only member, and looks like a standby.
    quantadb_peer: "{{ quantadb_origin or quantadb_members[0].name }}"
  block:
    - name: Set the cluster's settings before it can fail over
      quantadb_step:
        run: [objects, settings]
        input: {settings: "{{ quantadb_cluster_values }}"}
      when: inventory_hostname == quantadb_peer and quantadb_cluster_settings | length > 0

    - name: Join one standby at a time
      ansible.builtin.include_tasks: join.yml
      loop: >-
        {{ quantadb_adopted | rejectattr('found', 'eq', 'handmade') | map(attribute='name')
           | reject('in', [quantadb_peer] + quantadb_guests) | list }}
      loop_control:
        loop_var: quantadb_turn

- name: Remove the former slots and overrides
  quantadb_step:
    run: "{{ ['takeover', 'end'] + ansible_play_batch | map('extract', hostvars) | map(attribute='quantadb_slot', default='') | select | list }}"
  when: inventory_hostname in quantadb_servers | map(attribute='name')
