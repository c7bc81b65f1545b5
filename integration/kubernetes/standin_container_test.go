//go:build kubernetes && linux

package kubernetes

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// refreshPeriod is how often ConfigMaps and Secrets reach a running pod. A kubelet takes about a minute. This is still
// longer than the pods' preStop hook, so a pod that is scaled away is told to stop before the leader knows why.
const refreshPeriod = 15 * time.Second

// imageUser is the USER of the Dockerfile.
const imageUser = 65532

// binaryOf plays the registry. The tags of earlier releases are the names of their directories among the tools, and
// "missing" cannot be pulled. Every other tag stands for the build under test.
func binaryOf(image string) string {
	if image == applicationImage {
		return os.Args[0]
	}
	tag := image[strings.LastIndexByte(image, ':')+1:]
	earlier := filepath.Join(tools, tag, "redoubt")
	if _, err := os.Stat(earlier); err == nil || tag == "missing" {
		return earlier
	}
	return os.Getenv("REDOUBT_BIN")
}

func (p *pod) user() (uid, gid int) {
	s := p.Spec.SecurityContext
	return cmp.Or(s.RunAsUser, imageUser), cmp.Or(s.RunAsGroup, imageUser)
}

func (w *worker) root(c container) string { return inWork("pods", w.Metadata.UID, c.Name) }

// command prepares a process in a container: one of the pod's user, in the pod's network, under a root directory that
// it cannot write to, and that has only the program, /etc/hosts, /proc and the volumes.
func (w *worker) command(c container, env map[string]string, words ...string) *exec.Cmd {
	uid, gid := w.user()
	cmd := exec.Command("nsenter", fmt.Sprint("--net=/run/netns/p", w.number), "--root="+w.root(c), "--wd="+w.root(c),
		fmt.Sprint("--setuid=", uid), fmt.Sprint("--setgid=", gid))
	cmd.Args, cmd.Env = append(cmd.Args, words...), []string{}
	for name, value := range env {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	return cmd
}

// runContainer runs a container to its end. It reports whether the process was started.
func (w *worker) runContainer(c container) (ran bool, err error) {
	unmount, err := w.mount(w.root(c), c)
	defer unmount()
	env, envErr := w.environment(c)
	if err := errors.Join(err, envErr); err != nil {
		return false, err
	}
	out, err := openLog(w.Metadata.Namespace + "." + w.Metadata.Name)
	if err != nil {
		return false, err
	}
	defer out.Close()
	cmd := w.command(c, env, "/redoubt")
	cmd.Stdout, cmd.Stderr = out, out
	var references []string
	for name, value := range env {
		references = append(references, "$("+name+")", value)
	}
	for _, arg := range c.Args {
		cmd.Args = append(cmd.Args, strings.NewReplacer(references...).Replace(arg))
	}
	if err := errors.Join(ip("link set p%d up", w.number), cmd.Start()); err != nil {
		return false, err
	}
	hosts.setRunning(w, true)
	w.report("Running", false)
	alive, ended := context.WithCancel(context.Background())
	var helpers sync.WaitGroup
	helpers.Go(func() { w.watchPower(alive, cmd.Process) })
	helpers.Go(func() { w.terminate(alive, c, cmd.Process) })
	helpers.Go(func() { w.runProbes(alive, c, cmd.Process) })
	helpers.Go(func() { w.refreshVolumes(alive) })
	err = cmd.Wait()
	hosts.setRunning(w, false)
	ended()
	helpers.Wait()
	return true, err
}

func (w *worker) mount(root string, c container) (unmount func(), err error) {
	var mounted []string
	bind := func(from, to string) error {
		mounted = append(mounted, root+to)
		return syscall.Mount(from, root+to, "", syscall.MS_BIND, "")
	}
	dirs := map[string]string{"/etc": inWork("etc"), "/proc": "/proc"}
	for _, m := range c.VolumeMounts {
		v := w.Spec.Volumes[slices.IndexFunc(w.Spec.Volumes, func(v volume) bool { return v.Name == m.Name })]
		if dirs[m.MountPath], err = w.prepare(v); err != nil {
			return func() {}, err
		}
	}
	err = errors.Join(writeFile(root+"/redoubt", ""), bind(binaryOf(c.Image), "/redoubt"))
	for to, from := range dirs {
		err = errors.Join(err, os.MkdirAll(root+to, 0o755), bind(from, to))
	}
	return func() {
		for _, path := range mounted {
			_ = syscall.Unmount(path, syscall.MNT_DETACH) // Its mount may have failed.
		}
	}, err
}

func (w *worker) environment(c container) (map[string]string, error) {
	env := map[string]string{}
	for _, from := range c.EnvFrom {
		data, err := readSecret(w.Metadata.Namespace, from.SecretRef.Name)
		if err != nil {
			return nil, err
		}
		maps.Copy(env, data)
	}
	for _, e := range c.Env {
		env[e.Name] = e.Value
		if ref := e.ValueFrom.FieldRef; ref != nil {
			env[e.Name] = w.field(*ref)
		}
		if ref := e.ValueFrom.SecretKeyRef; ref != nil {
			data, err := readSecret(w.Metadata.Namespace, ref.Name)
			if isNotFound(err) && ref.Optional {
				continue
			} else if err != nil {
				return nil, err
			}
			env[e.Name] = data[ref.Key]
		}
	}
	return env, nil
}

// watchPower cuts the link before it kills the process, so that peers get no reset.
func (w *worker) watchPower(alive context.Context, p *os.Process) {
	for tick.Sleep(alive, 200*time.Millisecond) {
		if hosts.isOff(w.Spec.NodeName) {
			w.logf("no power: %v", errors.Join(ip("link set p%d down", w.number), p.Kill()))
			return
		}
	}
}

// terminate runs the preStop hook when the pod is deleted, and then sends the signals.
func (w *worker) terminate(alive context.Context, c container, p *os.Process) {
	select {
	case <-alive.Done():
		return
	case <-w.deleted.Done():
	}
	grace := hosts.graceOf(w)
	preStop := min(grace, seconds(c.Lifecycle.PreStop.Sleep.Seconds))
	tick.Sleep(alive, preStop)
	w.logf("SIGTERM: %v", p.Signal(syscall.SIGTERM))
	if tick.Sleep(alive, max(grace-preStop, 2*time.Second)) {
		w.logf("SIGKILL: %v", p.Kill())
	}
}

// refreshVolumes stops once the pod is deleted, as a kubelet does.
func (w *worker) refreshVolumes(alive context.Context) {
	for tick.Sleep(alive, refreshPeriod) && w.deleted.Err() == nil {
		for _, v := range w.Spec.Volumes {
			if _, err := w.prepare(v); err != nil {
				w.logf("refresh %s: %v", v.Name, err)
			}
		}
	}
}

func (w *worker) runProbes(alive context.Context, c container, p *os.Process) {
	if c.ReadinessProbe == nil {
		return
	}
	unhealthy := func(ok bool) {
		if !ok && w.deleted.Err() == nil {
			w.logf("unhealthy, so killed: %v", p.Kill())
		}
	}
	starting, started := context.WithCancel(alive)
	defer started()
	w.probe(starting, c, c.StartupProbe, func(ok bool) { unhealthy(ok); started() })
	var liveness sync.WaitGroup
	defer liveness.Wait()
	liveness.Go(func() { w.probe(alive, c, c.LivenessProbe, unhealthy) })
	ready := false
	w.probe(alive, c, c.ReadinessProbe, func(ok bool) {
		if ok != ready {
			ready = ok
			w.report("Running", ready)
		}
	})
}

// probe calls verdict after each success, and after too many failures in a row, until ctx ends.
func (w *worker) probe(ctx context.Context, c container, p *probe, verdict func(ok bool)) {
	url := ""
	for _, port := range c.Ports {
		if port.Name == p.HTTPGet.Port {
			url = fmt.Sprintf("%s://%s:%d%s", p.HTTPGet.Scheme, w.ip(), port.ContainerPort, p.HTTPGet.Path)
		}
	}
	// The kubelet verifies no certificate for a probe.
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	client := http.Client{Timeout: seconds(p.TimeoutSeconds), Transport: transport}
	for failures := 0; ctx.Err() == nil; tick.Sleep(ctx, seconds(p.PeriodSeconds)) {
		resp, err := client.Get(url)
		failures++
		if err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK {
			failures = 0
		}
		if ctx.Err() == nil && (failures == 0 || failures >= p.FailureThreshold) {
			verdict(failures == 0)
		}
	}
}
