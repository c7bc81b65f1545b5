//go:build kubernetes && linux

package kubernetes

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/s3test"
	"github.com/redoubtdb/redoubt/internal/testkit/testcert"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// Every kind of pod gets each value, and the API server accepts the result.
func TestValuesReachEveryPod(t *testing.T) {
	r := newRelease(t)
	digest := "sha256:" + strings.Repeat("ab", 32)
	values := map[string]string{
		"image.digest=" + digest:                               "@" + digest,
		"global.imageRegistry=mirror.example":                  "mirror.example/redoubt:",
		"global.imagePullSecrets[0]=of-parent":                 "of-parent",
		"imagePullSecrets[0].name=pull":                        "pull",
		"tolerations[0].key=a,tolerations[0].value=1":          `value: "1"`,
		"nodeSelector.pool=20261217":                           `pool: "20261217"`,
		"podAnnotations.inject=false":                          `inject: "false"`,
		"podLabels.team=shop":                                  "team: shop",
		"commonLabels.cost=centre":                             "cost: centre",
		"priorityClassName=system-cluster-critical":            "system-cluster-critical",
		"podSecurityContext.runAsUser=1000680000":              "runAsUser: 1000680000",
		"securityContext.readOnlyRootFilesystem=false":         "readOnlyRootFilesystem: false",
		"env[0].name=N,env[0].value=5":                         `value: "5"`,
		"envFrom[0].secretRef.name=variables":                  "variables",
		"volumes[0].name=v,volumes[0].secret.secretName=extra": "secretName: extra",
		"volumeMounts[0].name=v,volumeMounts[0].mountPath=/v":  "mountPath: /v",
		"serviceAccount.name=account":                          "account",
		"affinity.podAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].topologyKey=rack": "topologyKey: rack",
	}
	flags := []string{
		"shards=2", "backup.schedule=@daily", "backup.claim=c", "drill.schedule=@daily", "archive.url=s3://b",
		"service.type=LoadBalancer", "networkPolicy=true",
		"spread=required", // Otherwise there are the checks of the hosts, which have an affinity of their own.
	}
	for value := range values {
		flags = append(flags, value)
	}
	for _, more := range []string{"restore.url=", "restore.url=s3://b"} { // One has the Job of the shards.
		manifest, pods := r.render(append(flags, more)...), 0
		r.apply(manifest, "--dry-run=server")
		for object := range strings.SplitSeq(manifest, "\n---\n") {
			if strings.Contains(object, "containers:") {
				pods++
				for _, want := range values {
					testenv.Contains(t, object, want)
				}
			}
		}
		if pods != 8 {
			t.Errorf("with %s, %d objects have a pod", more, pods)
		}
	}
	if strings.Contains(r.render("podSecurityContext.runAsUser=null,podSecurityContext.runAsGroup=null,podSecurityContext.fsGroup=null"), "65532") {
		t.Error("the platform cannot choose the user")
	}
}

func TestGlobalValues(t *testing.T) {
	r := newRelease(t)
	for values, want := range map[string]string{
		"global.imageRegistry=m.example/,image.repository=a.example:5000/team/db": `"m.example/team/db:`,
		"global.imageRegistry=m.example/all,image.repository=m.example/all/db":    `"m.example/all/db:`,
		"global.image.registry=m.example,image.repository=team/db":                `"m.example/team/db:`,
		"global.imageRegistry=m.example,image.repository=db,ignoreGlobal=true":    `"db:`,
		"global.defaultStorageClass=fast":                                         `storageClassName: "fast"`,
		"global.storageClass=-":                                                   `storageClassName: ""`,
		"global.storageClass=fast,storage.className=own":                          `storageClassName: "own"`,
	} {
		testenv.Contains(t, r.render(values), want)
	}
}

// Helm stores the values as JSON, and reads every number back as a float.
func TestNumbers(t *testing.T) {
	r := newRelease(t)
	const password, nodeSecret = "84629173", "12345678901234567"
	r.install("nodes=0", "password="+password, "nodeSecret="+nodeSecret, "image.tag=20261217", "storage.size=10737418240",
		"archive.url=file:///archive", "archive.claim=c", "archive.retention=2592000", "podSecurityContext.fsGroup=1000680000")
	before := r.statefulSet("db").Metadata.Generation
	r.helm(upgradeLine + " --no-hooks --set networkPolicy=true")
	secret, err := readSecret(r.namespace, "db")
	if secret["password"] != password || secret["node-secret"] != nodeSecret {
		t.Errorf("the Secret has %v, %v", secret, err)
	}
	if r.statefulSet("db").Metadata.Generation != before {
		t.Errorf("the StatefulSet has changed:\n%s", r.kubectl("get statefulset db -o yaml"))
	}

	// In a file a number is a float from the start.
	file := filepath.Join(t.TempDir(), "values.yaml")
	r.must(writeFile(file, "password: 98765432109876543"))
	r.helmFails("Put it in quotes", upgradeLine+" -f "+file)

	// A digest that stays would make a new tag meaningless.
	r.helm(upgradeLine + " --no-hooks --set image.digest=sha256:" + strings.Repeat("ab", 32))
	r.refused("image.digest has not", "image.tag=2")
}

// The StatefulSet's controller alone would wait for good for the first corrected pod, which has no majority.
func TestFailedInstallIsCorrected(t *testing.T) {
	r := newRelease(t)
	r.helmFails("INSTALLATION FAILED", "install db "+chart+" --wait --timeout 5s --set storage.className=none,image.tag=missing")
	r.kubectl("wait --for=create pvc/data-db-0 pvc/data-db-1 pvc/data-db-2 --timeout=" + awaitLimit.String())

	// No hook deletes the claims of the wrong class, since they could be bound by the time that it runs.
	pending := r.claimIDs()
	deleteSet, deleteClaims := "delete statefulset db --cascade=foreground", "delete pvc data-db-0 data-db-1 data-db-2"
	r.refused(deleteSet, "storage.size=5Gi")
	r.refused(deleteClaims, "storage.className=zonal", "force=true")
	if now := r.claimIDs(); now != pending {
		t.Errorf("the pending claims were %s, and are %s", pending, now)
	}
	r.kubectl(deleteSet)
	r.kubectl(deleteClaims)
	r.helm(upgradeLine + " --set storage.className=zonal,force=true")
	r.kubectl("wait --for=create pvc/data-db-0 pvc/data-db-1 pvc/data-db-2 --timeout=" + awaitLimit.String())
	r.kubectl("wait --for=jsonpath={.status.phase}=Bound pvc --all --timeout=" + awaitLimit.String())
	claims := r.claimIDs()
	const policy = `{"spec":{"persistentVolumeClaimRetentionPolicy":{"whenDeleted":%q}}}`
	r.kubectl("patch statefulset db -p", fmt.Sprintf(policy, "Delete"))
	r.refused("whose claims would go with it", "image.tag=1")
	r.kubectl("patch statefulset db -p", fmt.Sprintf(policy, "Retain"))
	r.await("the claims have no owner", func() error {
		owners := r.kubectl("get pvc -o jsonpath={..metadata.ownerReferences}")
		return expect(owners == "", "they have %s", owners)
	})
	r.helm(upgradeLine + " --wait --set image.tag=1,storage.size=5Gi")
	r.awaitHealthy(3)
	if now := r.claimIDs(); now != claims {
		t.Errorf("the bound claims were %s, and are %s", claims, now)
	}
	r.helm("test db")
}

func (r *release) claimIDs() string {
	r.Helper()
	return r.kubectl("get pvc -o jsonpath={..metadata.uid}")
}

// A shard that is no member may have been written to, and while it is down nobody can tell.
func TestSilentShardKeepsItsClaims(t *testing.T) {
	r := newRelease(t)
	r.install("nodes=1")
	r.awaitHealthy(1)
	for _, host := range r.hosts {
		r.cordon(host, true)
	}
	r.helm(upgradeLine + " --no-hooks --set shards=2")
	r.kubectl("delete job --all --cascade=foreground") // It would add the shard.
	for _, host := range r.hosts {
		r.cordon(host, false)
	}
	r.awaitOK("db-shard2-0", "SET", "stray", "v")
	claims := r.claimIDs()
	r.kubectl("scale statefulset db-shard2 --replicas=0")
	r.kubectl("wait --for=delete pod/db-shard2-0 --timeout=" + awaitLimit.String())
	r.upgrade("shards=1")
	if now := r.claimIDs(); now != claims {
		t.Errorf("the claims were %s, and are %s", claims, now)
	}
}

// An application has two clusters, beside a Service of its own with the release's name.
func TestSubchart(t *testing.T) {
	r := newRelease(t)
	parent := t.TempDir()
	r.must(os.CopyFS(filepath.Join(parent, "charts", "redoubt"), os.DirFS(chart)))
	for name, text := range map[string]string{
		"Chart.yaml": `{apiVersion: v2, name: shop, version: 1.0.0, dependencies: [
			{name: redoubt, version: "*", alias: main}, {name: redoubt, version: "*", alias: queue, condition: queue.enabled}]}`,
		"values.yaml":            `{global: {a: b}, main: {fullnameOverride: db, nodes: 1}, queue: {enabled: false, nameOverride: queue, nodes: 1}}`,
		"templates/service.yaml": "apiVersion: v1\nkind: Service\nmetadata: {name: shop}\nspec: {ports: [{port: 80}]}",
	} {
		r.must(writeFile(filepath.Join(parent, name), strings.ReplaceAll(text, "\t", " ")))
	}
	r.helm("install shop " + parent + " --wait")
	r.awaitOK("db-0", "SET", "k", "v")
	kept := r.keepsPods()
	r.helm("upgrade shop " + parent + " --wait --set queue.enabled=true")
	r.helm("test shop")
	r.helmFails("renames db to other", "upgrade shop "+parent+" --reuse-values --set main.fullnameOverride=other")
	kept()
	if ips := r.kubectl("get endpointslices -l kubernetes.io/service-name=db -o jsonpath={..addresses[*]}"); ips != r.pods()["db-0"].Status.PodIP {
		t.Errorf("the Service db leads to %s", ips)
	}
	r.secret = "shop-queue"
	r.awaitReply(r.podAddr("shop-queue-0"), "0", "DBSIZE")
}

// A company's cluster has a quota, a tainted pool, chosen user ids, no default user and a bucket with its own authority.
func TestStrictPlatform(t *testing.T) {
	r := newRelease(t)
	r.kubectl("taint nodes -l test=" + r.namespace + " pool=data:NoSchedule")
	// No quota controller runs here, so the usage never falls. The API server's admission is the real one.
	hard, none := object{"limits.memory": "64Gi", "limits.cpu": "64"}, object{"limits.memory": "0", "limits.cpu": "0"}
	r.must(api.do(http.MethodPost, core(r.namespace, "resourcequotas"), object{"metadata": object{"name": "team"}, "spec": object{"hard": hard}}))
	r.must(api.do(http.MethodPatch, core(r.namespace, "resourcequotas/team/status"), object{"status": object{"hard": hard, "used": none}}))
	r.user, r.secret = "admin", "admin"
	r.putSecret("admin", map[string]string{"password": "one"})
	r.addSharedClaim("backups")
	r.addMonitoringKinds()
	file := filepath.Join(t.TempDir(), "values.yaml")
	r.must(writeFile(file, fmt.Sprintf(strictValues, r.startBucket())))
	r.helm("install db " + chart + " -f " + file)
	r.awaitHealthy(1)
	r.awaitOK("db-0", "SET", "k", "v")
	r.upgrade("serviceAccount.create=true") // The check before the upgrade cannot use that account yet.
	r.awaitHealthy(1)
	r.upgrade("nodes=2") // The new pod joins as the user "node".
	r.awaitHealthy(2)
	r.helm("test db")

	r.awaitArchived()
	for _, name := range []string{"drill", "backup"} {
		r.kubectl("create job " + name + " --from=cronjob/db-" + name)
		r.awaitJobs(name)
	}
	rules := r.kubectl("get prometheusrule db -o jsonpath={..expr}")
	nodesJob := r.kubectl("get podmonitor db -o jsonpath={..replacement}")
	proxiesJob := r.kubectl("get podmonitor db-proxies -o jsonpath={..replacement}")
	seriesOf := map[string]int{}
	for _, m := range regexp.MustCompile(`\b(redoubt_\w+)(?:\{job="([^"]*)")?`).FindAllStringSubmatch(rules, -1) {
		name, job, want := m[1], m[2], nodesJob
		if strings.HasPrefix(name, "redoubt_proxy_") {
			want = proxiesJob
		}
		if job != want {
			t.Errorf("an alert uses %s of the job %q instead of %q", name, job, want)
		}
		seriesOf[job]++
	}
	if seriesOf[nodesJob] == 0 || seriesOf[proxiesJob] == 0 {
		t.Errorf("the alerts of the nodes or of the proxies are missing: %s", rules)
	}
}

const strictValues = `
nodes: 1
resources: {limits: {memory: 2Gi, cpu: 1}}
tolerations: [{key: pool, value: data}]
podSecurityContext: {runAsUser: 1000680000, runAsGroup: null, fsGroup: 1000680000}
nodeSecret: two
config: |
  user default off
  user admin on >one ~* &* +@all
  user node on >two +psync +replconf +ping
  masteruser node
jobs: {user: admin, passwordSecret: admin}
archive: {url: %q, secret: bucket, caSecret: authority}
drill: {schedule: "@daily"}
backup: {schedule: "@daily", claim: backups}
podMonitor: {enabled: true, user: admin, passwordSecret: admin, proxies: {enabled: true}}
`

// startBucket serves a bucket to the pods over TLS, and returns its URL. The Secrets "bucket" and "authority" go with it.
func (r *release) startBucket() string {
	r.Helper()
	bucket := s3test.NewServer()
	r.Cleanup(bucket.Close)
	_, endpoint, _ := strings.Cut(bucket.URL(""), "endpoint=")
	plain, err := url.Parse(endpoint)
	r.must(err)

	ca, dir := testcert.SelfSigned(r.T, "authority", 24*time.Hour), r.TempDir()
	authority, _ := ca.Write(filepath.Join(dir, "ca.crt"), filepath.Join(dir, "ca.key"))
	leaf := ca.Issue("bucket", net.ParseIP(gateway))
	pair, err := tls.LoadX509KeyPair(leaf.Write(filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.key")))
	r.must(err)
	l, err := net.Listen("tcp", gateway+":0")
	r.must(err)
	front := &httptest.Server{
		Listener: l, Config: &http.Server{Handler: httputil.NewSingleHostReverseProxy(plain)},
		TLS: &tls.Config{Certificates: []tls.Certificate{pair}},
	}
	front.StartTLS()
	r.Cleanup(front.Close)

	r.putSecret("authority", map[string]string{"ca.crt": testenv.ReadText(r, authority)})
	r.putSecret("bucket", map[string]string{
		"AWS_ACCESS_KEY_ID": s3test.AccessKey, "AWS_SECRET_ACCESS_KEY": s3test.SecretKey, "AWS_EC2_METADATA_DISABLED": "true",
	})
	return strings.Replace(bucket.URL("first"), endpoint, front.URL, 1)
}

// addMonitoringKinds declares two kinds of the Prometheus Operator, without their schemas.
func (r *release) addMonitoringKinds() {
	r.Helper()
	for _, kind := range []string{"PodMonitor", "PrometheusRule"} {
		r.apply(fmt.Sprintf(`{"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
			"metadata": {"name": "%[1]ss.monitoring.coreos.com"},
			"spec": {"group": "monitoring.coreos.com", "scope": "Namespaced", "names": {"plural": "%[1]ss", "kind": %[2]q},
			"versions": [{"name": "v1", "served": true, "storage": true,
			"schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}}}]}}`,
			strings.ToLower(kind), kind))
	}
	r.kubectl("wait --for=condition=established crd --all")
}
