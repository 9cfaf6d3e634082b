#!/usr/bin/env bash
# Starts a Kubernetes of one machine and a registry with the image of $DIST, and returns when both are ready. The kubelet has no
# authentication, and files in /etc are replaced, so this runs only in sandbox.sh. Nothing here enforces network policies.
set -euo pipefail
[ -e /run/kubetest-sandbox ] || { echo "use run.sh" >&2; exit 2; }
cd "$STATE"
NODE=10.88.0.1
start() { "$@" >>"/var/log/$1.log" 2>&1 </dev/null & }
await() {
  for _ in $(seq 180); do
    if "$@" >/dev/null 2>&1; then return; fi
    sleep 1
  done
  tail -n 5 /var/log/*.log
  echo "gave up: $*"
  exit 2
}

ip link add cni0 address 02:00:00:00:00:01 type bridge
ip addr add $NODE/16 dev cni0 && ip link set cni0 up
ip route add 10.96.0.0/16 dev cni0 # the services
rm -rf /etc/cni/net.d && mkdir -p /etc/cni/net.d
cat >/etc/cni/net.d/10-pods.conflist <<E
{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "cni0", "isGateway": true, "hairpinMode": true,
 "ipam": {"type": "host-local", "subnet": "10.88.0.0/16", "routes": [{"dst": "10.96.0.0/16"}]}}]}
E
# Clients in the sandbox resolve names as a pod does.
printf 'nameserver %s\nsearch svc.cluster.local cluster.local\noptions ndots:5\n' $NODE >/etc/resolv.conf

# The network namespace "outside" is a machine that reaches the node and the load balancers, but no pod, Service or DNS of the cluster.
ip netns add outside
ip link add uplink type veth peer name eth0 netns outside
ip addr add 192.0.2.1/24 dev uplink && ip link set uplink up
ip -n outside addr add 192.0.2.2/24 dev eth0 && ip -n outside link set eth0 up && ip -n outside link set lo up
for network in $NODE/32 198.51.100.0/24; do ip -n outside route add "$network" via 192.0.2.1; done
mkdir -p /etc/netns/outside
echo 'nameserver 127.0.0.1' >/etc/netns/outside/resolv.conf
echo '127.0.0.1 localhost' >/etc/netns/outside/hosts

openssl req -x509 -newkey rsa:2048 -nodes -keyout api.key -out api.crt -subj /CN=api -addext subjectAltName=IP:$NODE 2>/dev/null
token=$(openssl rand -hex 16)
echo "$token,admin,admin,system:masters" >tokens.csv
cat >kubeconfig <<E
{apiVersion: v1, kind: Config, current-context: c, contexts: [{name: c, context: {cluster: c, user: c}}], users: [{name: c, user: {token: "$token"}}],
 clusters: [{name: c, cluster: {server: "https://$NODE:6443", certificate-authority: $STATE/api.crt}}]}
E
sed -i '1i ---' kubeconfig && chmod 600 kubeconfig
start etcd --data-dir /run/etcd --unsafe-no-fsync
start kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address $NODE --service-cluster-ip-range 10.96.0.0/16 \
  --tls-cert-file api.crt --tls-private-key-file api.key --token-auth-file tokens.csv --authorization-mode RBAC \
  --service-account-issuer https://$NODE --service-account-key-file api.key --service-account-signing-key-file api.key \
  --kubelet-preferred-address-types InternalIP

cat >containerd.toml <<E
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost:5000/pause:1"
restrict_oom_score_adj = true # ask for no better OOM score than the caller has
cni = {bin_dir = "/usr/lib/cni", conf_dir = "/etc/cni/net.d"}
E
start containerd --config containerd.toml
printf 'version: 0.1\nhttp: {addr: "127.0.0.1:5000"}\nstorage: {filesystem: {rootdirectory: /var/lib/registry}}\n' >registry.yml
start docker-registry serve registry.yml

# Port 5001 has the same images for the user "puller", whose password is "secret".
perl -e 'print "puller:", crypt("secret", q($2b$04$) . "." x 22), "\n"' >htpasswd
{ sed s/5000/5001/ registry.yml; echo "auth: {htpasswd: {realm: test, path: $STATE/htpasswd}}"; } >private-registry.yml
start docker-registry serve private-registry.yml

# push NAME:TAG DIRECTORY CONFIG makes an image of the files in a directory.
push() {
  tar cf layer.tar -C "$2" .
  cat >config.json <<E
{"os": "linux", "architecture": "$(dpkg --print-architecture)", "config": $3,
 "rootfs": {"type": "layers", "diff_ids": ["sha256:$(sha256sum layer.tar | cut -c-64)"]}}
E
  echo '[{"Config": "config.json", "Layers": ["layer.tar"]}]' >manifest.json
  tar cf image.tar manifest.json config.json layer.tar
  await skopeo copy --dest-tls-verify=false docker-archive:image.tar "docker://localhost:5000/$1"
}
install -d pause
gcc -static -x c -o pause/pause - <<<'int pause(void); int main(void) { for (;;) pause(); }'
push pause:1 pause '{"Entrypoint": ["/pause"], "User": "65535"}'
skopeo copy -q --dest-tls-verify=false --all "oci-archive:$DIST/millrace-$VERSION-image.tar" "docker://localhost:5000/millrace:$VERSION"
tar xf "$DIST/millrace-$VERSION-linux-$(dpkg --print-architecture).tar.gz" --strip-components 1 --wildcards '*/bin/millrace'
if [ -d "$PREVIOUS" ]; then # with the configuration that its image had
  install -D "$PREVIOUS/millrace" previous/usr/bin/millrace
  push "millrace:$(sed -n 's/^appVersion: //p' "$PREVIOUS/chart/Chart.yaml")" previous '{"Entrypoint": ["/usr/bin/millrace"], "User": "65532:65532",
    "WorkingDir": "/data", "Env": ["MILLRACE_DATA_DIR=/data", "MILLRACE_BIND_ADDR=0.0.0.0", "PATH=/usr/bin"]}'
fi

await kubectl get --raw /readyz
start kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0 --root-ca-file api.crt \
  --service-account-private-key-file api.key --node-monitor-grace-period 10m --flex-volume-plugin-dir /var/lib/flex
start kube-scheduler --kubeconfig kubeconfig --leader-elect=false --secure-port 0
cat >kubelet.yaml <<E
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
clusterDNS: [$NODE]
clusterDomain: cluster.local
resolvConf: ""
cgroupDriver: cgroupfs
failCgroupV1: false
failSwapOn: false
protectKernelDefaults: true
oomScoreAdj: 0
maxOpenFiles: $(ulimit -Hn)
volumePluginDir: /var/lib/flex
evictionHard: {memory.available: 100Mi}
imageGCHighThresholdPercent: 100
E
start kubelet --config kubelet.yaml --kubeconfig kubeconfig --node-ip $NODE
cat >Corefile <<E
. {
  bind $NODE
  kubernetes cluster.local {
    kubeconfig $STATE/kubeconfig
    ttl 30
  }
  cache 30
}
E
start coredns
await kubectl wait --for=condition=Ready node/node
start kube-proxy --kubeconfig kubeconfig --cluster-cidr 10.88.0.0/16 --oom-score-adj 0 --conntrack-max-per-core 0 \
  --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0
kubectl apply -f - <<E
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: expandable}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
allowVolumeExpansion: true
E
await kubectl get serviceaccount default
echo "Kubernetes is ready after $SECONDS s"
