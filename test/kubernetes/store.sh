#!/usr/bin/env bash
#
# store.sh KEY SECRET
#	Runs on the confined node.  Starts SeaweedFS as https://store.default.svc with an empty bucket
#	"backups", and prints its certificate.  The store stops with the node.  Until then, a further call
#	only prints the certificate.
#
set -euo pipefail
address=10.77.0.1
name=store.default.svc
[ ! -e /run/store-ready ] || exec cat /var/lib/store/cert.pem
rm -rf /var/lib/store
mkdir /var/lib/store
cd /var/lib/store
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=$name -addext subjectAltName=DNS:$name \
	-keyout key.pem -out cert.pem
jq -n --arg key "$1" --arg secret "$2" \
	'{identities: [{name: "test", credentials: [{accessKey: $key, secretKey: $secret}], actions: ["Admin", "Read", "Write", "List"]}]}' >s3.json
setsid -f /opt/s3/bin/weed server -dir=. -ip=$address -master.telemetry=false -master.volumeSizeLimitMB=256 -volume.max=30 \
	-s3 -s3.config=s3.json -s3.port.https=8334 -s3.cert.file=cert.pem -s3.key.file=key.pem </dev/null >/var/log/store.log 2>&1

kubectl apply --namespace=default --filename=- >&2 <<-END
	{"apiVersion": "v1", "kind": "Service", "metadata": {"name": "store"}, "spec": {"ports": [{"port": 443}]}}
	{"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
	 "metadata": {"name": "store", "labels": {"kubernetes.io/service-name": "store"}},
	 "ports": [{"name": "", "port": 8334}], "endpoints": [{"addresses": ["$address"]}]}
END
until curl -fsS --cacert cert.pem --connect-to ::$address:8334 --aws-sigv4 aws:amz:us-east-1:s3 --user "$1:$2" -X PUT https://$name/backups >&2; do
	[ $SECONDS -lt 180 ] || exit 1
	sleep 0.5
done
touch /run/store-ready
cat cert.pem
