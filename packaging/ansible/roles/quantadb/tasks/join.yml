---
# All machines pass through this file together, and only one of them acts.
- name: Join {{ quantadb_turn }}
  when: inventory_hostname == quantadb_turn
  block:
    - name: Create a token for {{ quantadb_turn }}
      quantadb_step:
        run: [takeover, token, "{{ quantadb_roles[quantadb_turn] }}"]
      delegate_to: "{{ quantadb_peer }}"
      when: quantadb_own.cluster_id == ''
      no_log: true
      register: quantadb_token

    - name: Join and wait for {{ quantadb_turn }}
      quantadb_step:
        run: [takeover, join, "{{ quantadb_hosts[quantadb_peer] | regex_replace('^(.*:.*)$', '[\\1]') }}:8432"]
        input: {token: "{{ quantadb_token.facts.token | default('') }}"}
      register: quantadb_joined

    - name: Note the former slot of {{ quantadb_turn }}
      ansible.builtin.set_fact:
        quantadb_slot: "{{ quantadb_joined.facts.slot }}"
