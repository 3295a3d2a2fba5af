---
# An example; see docs/deploy/ansible.md.  The variables that begin with "vault_" come from an encrypted file.
quantadb:
  hosts:
    db1:
      ansible_host: 10.0.0.1
    db2:
      ansible_host: 10.0.0.2
    db3:
      ansible_host: 10.0.0.3
  vars:
    quantadb_cluster_name: shop
    quantadb_version: 0.6.0
    quantadb_secret: "{{ vault_secret }}"
    quantadb_repository: file:/srv/repo
    quantadb_repository_key: quantadb.gpg

    quantadb_address: 10.0.0.100
    quantadb_client_networks: [10.0.0.0/24]
    quantadb_tls_file: server.pem

    quantadb_users:
      - name: app
        password: "{{ vault_app_password }}"
    quantadb_databases:
      - name: shop
        owner: app

    quantadb_backup:
      QUANTADB_BACKUP_PATH: /srv/store
      QUANTADB_VERIFY_INTERVAL: 7d
