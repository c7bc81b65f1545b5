//go:build kubernetes && linux

package kubernetes

import (
	"context"
	"fmt"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	zoneLabel   = "topology.kubernetes.io/zone"
	hostLabel   = "kubernetes.io/hostname"
	kubeletPort = 10250
)

// kubelet plays the kubelets of all hosts.
type kubelet struct {
	mu      sync.Mutex
	workers map[string]*worker // by the pod's UID
	off     map[string]bool    // hosts without power
	held    map[string]bool    // pods that must not start, by namespace/name
	started int
}

// worker runs one pod.
type worker struct {
	pod
	number int
	// isSidecar is set if it runs only one container, beside those of the pod's main worker.
	isSidecar bool
	// deleted ends when the pod is to stop, and gone when it no longer exists.
	deleted, gone context.Context
	stop, forget  context.CancelFunc

	// The kubelet's lock guards these.
	grace   time.Duration
	running bool // a container's process exists
}

func startKubelet() (*kubelet, error) {
	k := &kubelet{workers: map[string]*worker{}, off: map[string]bool{}, held: map[string]bool{}}
	go watch("/api/v1/pods", k.podChanged)
	// The API server passes these requests on for Helm and kubectl.
	mux := http.NewServeMux()
	mux.HandleFunc("/containerLogs/{namespace}/{pod}/{container}", func(w http.ResponseWriter, r *http.Request) {
		http.ServeFile(w, r, inWork("logs", r.PathValue("namespace")+"."+r.PathValue("pod")+".log"))
	})
	mux.HandleFunc("/exec/{namespace}/{pod}/{container}", k.serveExec)
	mux.HandleFunc("/portForward/{namespace}/{pod}", k.servePortForward)
	l, err := net.Listen("tcp", fmt.Sprintf("%s:%d", gateway, kubeletPort))
	if err == nil {
		(&httptest.Server{Listener: l, Config: &http.Server{Handler: mux}}).StartTLS()
	}
	return k, err
}

// zoneOf returns the zone of a host, whose name ends in the zone's letter and a digit.
func zoneOf(host string) string { return host[len(host)-2 : len(host)-1] }

func (k *kubelet) addHost(name, test string) error {
	room := object{"cpu": "16", "memory": "64Gi", "pods": "110"}
	labels := object{hostLabel: name, zoneLabel: zoneOf(name), "test": test}
	m := object{"name": name, "labels": labels}
	return api.do(http.MethodPost, "/api/v1/nodes", object{"metadata": m, "status": object{
		"capacity": room, "allocatable": room, "conditions": []object{{"type": "Ready", "status": "True"}},
		"addresses":       []object{{"type": "InternalIP", "address": gateway}},
		"daemonEndpoints": object{"kubeletEndpoint": object{"Port": kubeletPort}},
	}})
}

// setPower switches a host off or on. Its pods fall silent, and start again if they still exist.
func (k *kubelet) setPower(host string, on bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.off[host] = !on
}

func (k *kubelet) isOff(host string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.off[host]
}

// hold keeps the pods of a name from starting their containers, as a slow pull of the image would.
func (k *kubelet) hold(namespace, name string, held bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.held[namespace+"/"+name] = held
}

func (k *kubelet) holds(w *worker) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.held[w.Metadata.Namespace+"/"+w.Metadata.Name]
}

// running returns the names of a namespace's pods that have a process.
func (k *kubelet) running(namespace string) (names []string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, w := range k.workers {
		if w.running && w.Metadata.Namespace == namespace {
			names = append(names, w.Metadata.Name)
		}
	}
	return names
}

func (k *kubelet) setRunning(w *worker, running bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	w.running = running
}

func (k *kubelet) graceOf(w *worker) time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()
	return w.grace
}

func (k *kubelet) podChanged(p pod, gone bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if p.Spec.NodeName == "" {
		return
	}
	w := k.workers[p.Metadata.UID]
	if w == nil {
		k.started++
		w = &worker{pod: p, number: k.started}
		w.gone, w.forget = context.WithCancel(context.Background())
		w.deleted, w.stop = context.WithCancel(w.gone)
		k.workers[p.Metadata.UID] = w
		go w.run()
	}
	if p.Metadata.DeletionTimestamp != "" {
		w.grace = seconds(p.Metadata.DeletionGracePeriodSeconds)
		w.stop()
	}
	if gone {
		w.forget()
	}
}

func (w *worker) path() string { return core(w.Metadata.Namespace, "pods/"+w.Metadata.Name) }
func (w *worker) ip() string   { return fmt.Sprintf("10.244.%d.%d", 1+w.number/250, 1+w.number%250) }

// logf adds a line to the pod's log.
func (w *worker) logf(format string, args ...any) {
	if out, err := openLog(w.Metadata.Namespace + "." + w.Metadata.Name); err == nil {
		log.New(out, "kubelet: ", log.Ltime|log.Lmicroseconds).Printf(format, args...)
		_ = out.Close()
	}
}

// run gives the pod a network namespace, runs its containers, and confirms its deletion.
func (w *worker) run() {
	if err := ip(`netns add p%[1]d
		link add p%[1]d master pods up type veth peer name eth0 netns p%[1]d
		-n p%[1]d addr add %[2]s/16 dev eth0
		-n p%[1]d link set eth0 up
		-n p%[1]d link set lo up
		-n p%[1]d route add default via %[3]s`, w.number, w.ip(), gateway); err != nil {
		log.Fatal(err)
	}
	phase := w.runContainers()
	if w.awaitPower() {
		w.report(phase, false)
	}
	if err := ip("netns delete p%d", w.number); err != nil {
		log.Fatal(err)
	}
	<-w.deleted.Done()
	if w.awaitPower() {
		options := object{"gracePeriodSeconds": 0, "preconditions": object{"uid": w.Metadata.UID}}
		w.logf("deleted: %v", api.do(http.MethodDelete, w.path(), options))
	}
}

// runContainers returns the pod's last phase. The chart's pods have one container after their init containers.
func (w *worker) runContainers() string {
	for _, c := range append(w.Spec.InitContainers, w.Spec.Containers[0]) {
		if c.RestartPolicy == "Always" {
			defer w.startSidecar(c)()
			continue
		}
		for {
			for hosts.holds(w) && w.deleted.Err() == nil {
				tick.Sleep(w.deleted, 50*time.Millisecond)
			}
			if !w.awaitPower() || w.deleted.Err() != nil {
				return "Failed"
			}
			ran, err := w.runContainer(c)
			w.logf("%s has ended: %v", c.Name, err)
			if last := w.deleted.Err() != nil || ran && w.Spec.RestartPolicy == "Never"; last && err != nil {
				return "Failed"
			} else if last {
				break
			}
			if ran { // For a host without power, this is the node controller's work.
				w.report("Running", false)
			}
			tick.Sleep(w.deleted, 2*time.Second)
		}
	}
	return "Succeeded"
}

// awaitPower returns false if the pod is gone before its host has power.
func (w *worker) awaitPower() bool {
	for hosts.isOff(w.Spec.NodeName) {
		if !tick.Sleep(w.gone, 200*time.Millisecond) {
			return false
		}
	}
	return true
}

func (w *worker) report(phase string, ready bool) {
	if w.isSidecar {
		return
	}
	now, truth := time.Now().UTC().Format(time.RFC3339), map[bool]string{true: "True", false: "False"}
	state := object{"running": object{}}
	if phase != "Running" {
		state = object{"terminated": object{"exitCode": strings.Count(phase, "Failed")}}
	}
	c, same := w.Spec.Containers[0], object{"uid": w.Metadata.UID}
	err := api.do(http.MethodPatch, w.path()+"/status", object{"metadata": same, "status": object{
		"phase": phase, "podIP": w.ip(), "podIPs": []object{{"ip": w.ip()}},
		"conditions":        []object{{"type": "Ready", "status": truth[ready], "lastTransitionTime": now}},
		"containerStatuses": []object{{"name": c.Name, "image": c.Image, "ready": ready, "state": state}},
	}})
	w.logf("%s on %s at %s, ready %v: %v", phase, w.Spec.NodeName, w.ip(), ready, err)
}
