apiVersion: v2
name: quantadb-operator
description: Checks and carries out changes of QuantaDB clusters, and takes no part in failovers
type: application
version: 0.6.0
appVersion: 0.6.0
kubeVersion: ">=1.25.0-0"
keywords: [postgresql, database, high-availability, operator]
