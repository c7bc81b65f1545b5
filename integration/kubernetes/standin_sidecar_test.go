//go:build kubernetes && linux

package kubernetes

import (
	"context"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// startSidecar runs an init container that is always restarted, and waits until its probes have succeeded. It gets
// SIGTERM only from stop, which returns once it has ended.
func (w *worker) startSidecar(c container) (stop func()) {
	side := &worker{pod: w.pod, number: w.number, gone: w.gone, isSidecar: true}
	side.deleted, side.stop = context.WithCancel(w.gone)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for side.awaitPower() && side.deleted.Err() == nil {
			_, err := side.runContainer(c)
			w.logf("%s has ended: %v", c.Name, err)
			tick.Sleep(side.deleted, 2*time.Second)
		}
	}()
	for _, p := range []*probe{c.StartupProbe, c.LivenessProbe} {
		probing, succeeded := context.WithCancel(w.deleted)
		w.probe(probing, c, p, func(ok bool) {
			if ok {
				succeeded()
			}
		})
		succeeded()
	}
	return func() {
		hosts.mu.Lock()
		side.grace = w.grace
		hosts.mu.Unlock()
		side.stop()
		<-ended
	}
}

// unplug makes one pod fall silent, and spares the others of its host.
func (k *kubelet) unplug(namespace, name string) error {
	return ip("link set p%d down", k.runningPod(namespace, name).number)
}
