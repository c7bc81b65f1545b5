//go:build kubernetes && linux

package kubernetes

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"flag"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/chaos/fault"
)

const (
	// toolsEnv names the directory that scripts/kubernetes-tools.sh fills.
	toolsEnv = "REDOUBT_KUBERNETES"
	workEnv  = "REDOUBT_KUBERNETES_WORK"

	apiURL     = "https://127.0.0.1:6443"
	serviceNet = "10.96.0.0/16"
	// gateway is this process's address in the pods' network.
	gateway = "10.244.0.1"

	// awaitLimit is far above what any step takes, so that a busy machine fails no test.
	awaitLimit = 5 * time.Minute
)

var maySkip = flag.Bool("may-skip", false, "succeed although this machine cannot run the tests")

var (
	tools, work = os.Getenv(toolsEnv), os.Getenv(workEnv)
	// began is set once a test has begun, whether or not it is skipped.
	began atomic.Bool
	// unavailable is the reason why this machine cannot run the tests, or nil.
	unavailable error

	api      *apiClient
	hosts    *kubelet
	services *network
)

func TestMain(m *testing.M) {
	if os.Args[0] == "/redoubt" { // It runs in a container.
		runApplication()
		return
	}
	flag.Parse()
	unavailable = fault.Isolation()
	if tools == "" {
		unavailable = errors.New(toolsEnv + " is not set: run make test-kubernetes, which needs micromamba")
	}
	switch {
	case unavailable != nil && !*maySkip:
		log.Fatalf("no test can run: %v", unavailable)
	case unavailable != nil:
	case !fault.Inside():
		os.Exit(runIsolated())
	default:
		if err := startCluster(); err != nil {
			log.Fatal(err)
		}
	}
	if m.Run() == 0 && !began.Load() {
		log.Fatal("no test has run")
	}
}

// runIsolated runs this program again in namespaces, which end everything that it has started when it exits.
func runIsolated() int {
	dir, err := os.MkdirTemp("", "redoubt-kubernetes-")
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	cmd := exec.Command(os.Args[0], os.Args[1:]...)
	cmd.Stdout, cmd.Stderr, cmd.Env = os.Stdout, os.Stderr, append(os.Environ(), workEnv+"="+dir)
	code, err := fault.Isolated(ctx, cmd)
	if err == nil && code == 0 {
		err = os.RemoveAll(dir)
	} else {
		fmt.Println("the logs are in", filepath.Join(dir, "logs"))
	}
	if err != nil {
		log.Fatal(err)
	}
	return code
}

func startCluster() error {
	started := time.Now()
	for _, step := range []func() error{fault.Enter, makeNetwork, startAPIServer, startControllers, startStandIns} {
		if err := step(); err != nil {
			return err
		}
	}
	log.Printf("the control plane is up after %s", time.Since(started).Round(time.Second))
	return nil
}

// ip runs commands of the program ip, one on each line.
func ip(format string, args ...any) error {
	for line := range strings.Lines(fmt.Sprintf(format, args...)) {
		if out, err := exec.Command("ip", strings.Fields(line)...).CombinedOutput(); err != nil {
			return fmt.Errorf("ip %s: %w: %s", line, err, out)
		}
	}
	return nil
}

func makeNetwork() error {
	return ip(`link add pods type bridge
		link set pods address 02:00:00:00:00:01 up
		addr add %s/16 dev pods
		route add local %s dev lo`, gateway, serviceNet)
}

func inWork(parts ...string) string { return filepath.Join(work, filepath.Join(parts...)) }

func writeFile(path, content string) error {
	return errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o644))
}

func openLog(name string) (*os.File, error) {
	if err := os.MkdirAll(inWork("logs"), 0o755); err != nil {
		return nil, err
	}
	return os.OpenFile(inWork("logs", name+".log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
}

// daemon starts a program of the control plane in the working directory. The tests end if it does.
func daemon(name, args string) error {
	out, err := openLog(name)
	if err != nil {
		return err
	}
	cmd := exec.Command(filepath.Join(tools, "bin", name), strings.Fields(args)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.Env = work, out, out, []string{"GOGC=300"}
	go func() { log.Fatalf("%s has ended: %v", name, cmd.Run()) }()
	return nil
}

// retry repeats try until it succeeds, for at most awaitLimit.
func retry(try func() error) error {
	for deadline := time.Now().Add(awaitLimit); ; time.Sleep(500 * time.Millisecond) {
		if err := try(); err == nil || time.Now().After(deadline) {
			return err
		}
	}
}

func startAPIServer() error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	der, err := x509.MarshalECPrivateKey(key)
	token := rand.Text()
	err = errors.Join(err,
		writeFile(inWork("accounts.key"), string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}))),
		writeFile(inWork("tokens.csv"), token+",admin,admin,system:masters\n"),
		writeFile(inWork("kubeconfig"), fmt.Sprintf(kubeconfig, apiURL, token)),
		daemon("etcd", `--data-dir=etcd --unsafe-no-fsync --listen-peer-urls=http://127.0.0.1:2380
			--listen-client-urls=http://127.0.0.1:2379 --advertise-client-urls=http://127.0.0.1:2379`),
		// No controller creates service accounts or takes the first taint off a host. PodNodeSelector keeps each test's
		// pods on its own hosts.
		daemon("kube-apiserver", `--etcd-servers=http://127.0.0.1:2379 --cert-dir=certs --token-auth-file=tokens.csv
			--bind-address=127.0.0.1 --advertise-address=127.0.0.1 --endpoint-reconciler-type=none
			--service-account-key-file=accounts.key --service-account-signing-key-file=accounts.key
			--service-account-issuer=test --enable-priority-and-fairness=false --authorization-mode=RBAC
			--kubelet-preferred-address-types=InternalIP --feature-gates=PodTopologyLabelsAdmission=true
			--disable-admission-plugins=ServiceAccount,TaintNodesByCondition --enable-admission-plugins=PodNodeSelector
			--service-cluster-ip-range=`+serviceNet))
	if err != nil {
		return err
	}
	return retry(func() error {
		authority, err := os.ReadFile(inWork("certs", "apiserver.crt"))
		if err != nil {
			return err
		}
		trust := &tls.Config{RootCAs: x509.NewCertPool()}
		trust.RootCAs.AppendCertsFromPEM(authority)
		transport := &http.Transport{TLSClientConfig: trust, ForceAttemptHTTP2: true}
		api = &apiClient{&http.Client{Transport: transport}, token}
		return api.do(http.MethodGet, "/readyz", nil)
	})
}

const kubeconfig = `apiVersion: v1
kind: Config
clusters: [{name: test, cluster: {server: %q, certificate-authority: certs/apiserver.crt}}]
users: [{name: admin, user: {token: %q}}]
contexts: [{name: test, context: {cluster: test, user: admin}}]
current-context: test
`

func startControllers() error {
	const common = "--kubeconfig=kubeconfig --leader-elect=false --secure-port=0 "
	return errors.Join(daemon("kube-scheduler", common), daemon("kube-controller-manager", common+"--controllers="+
		"statefulset,job,disruption,endpointslice,persistentvolume-binder,pvc-protection,garbagecollector,podgc,"+
		"deployment,replicaset"))
}

func startStandIns() (err error) {
	if services, err = startNetwork(); err != nil {
		return err
	}
	if hosts, err = startKubelet(); err != nil {
		return err
	}
	return startProvisioner()
}
