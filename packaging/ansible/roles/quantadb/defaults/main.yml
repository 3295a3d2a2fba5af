---
# docs/deploy/ansible.md describes these variables, and quantadb_host and quantadb_voter of each machine.
quantadb_group: quantadb
quantadb_cluster_name: ""
quantadb_version: ""
quantadb_secret: ""
quantadb_repository: ""
quantadb_repository_key: ""
quantadb_postgresql: ""
quantadb_initdb_options: [--locale=C.UTF-8]
quantadb_settings: {}
quantadb_libraries: []
quantadb_tls_file: ""
quantadb_client_networks: []
quantadb_hba_rules: []
quantadb_users: []
quantadb_databases: []
quantadb_backup: {}
quantadb_address: ""
quantadb_address_parameters: {}
quantadb_update_extension: true
quantadb_discard_data: ""
quantadb_replace_cluster: ""
quantadb_timeout: 600
