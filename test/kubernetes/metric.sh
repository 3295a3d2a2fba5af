#!/usr/bin/env bash
#
# metric.sh VALUE
#	Runs on the confined node.  Sets the external metric "reads", and first starts its API if need be.
#	The API stops with the node.
#
set -euo pipefail
address=10.77.0.1
mkdir -p /run/metric
cd /run/metric
echo "$1" >value.new
mv value.new value
[ ! -e cert.pem ] || exit 0
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=metric -addext subjectAltName=DNS:metric.default.svc \
	-keyout key.pem -out cert.pem
setsid -f python3 /src/test/kubernetes/metric.py $address 8443 </dev/null >/var/log/metric.log 2>&1
kubectl apply --namespace=default --filename=- <<-END
	{"apiVersion": "v1", "kind": "Service", "metadata": {"name": "metric"}, "spec": {"ports": [{"port": 443}]}}
	{"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
	 "metadata": {"name": "metric", "labels": {"kubernetes.io/service-name": "metric"}},
	 "ports": [{"name": "", "port": 8443}], "endpoints": [{"addresses": ["$address"]}]}
	{"apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService", "metadata": {"name": "v1beta1.external.metrics.k8s.io"},
	 "spec": {"group": "external.metrics.k8s.io", "version": "v1beta1", "groupPriorityMinimum": 100, "versionPriority": 100,
	 "service": {"namespace": "default", "name": "metric"}, "caBundle": "$(base64 -w0 cert.pem)"}}
END
kubectl wait --for=condition=Available apiservice/v1beta1.external.metrics.k8s.io --timeout=3m
