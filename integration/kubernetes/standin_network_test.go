//go:build kubernetes && linux

package kubernetes

import (
	"context"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

type port struct {
	Name string
	Port int
}

type service struct {
	Metadata metadata
	Spec     struct {
		ClusterIP string
		Ports     []port
	}
	listeners map[port]net.Listener
}

type endpointSlice struct {
	Metadata  metadata
	Ports     []port
	Endpoints []struct {
		Addresses  []string
		Hostname   string
		Conditions struct{ Ready bool }
	}
}

// network plays DNS and kube-proxy from the EndpointSlices that the real controller writes. Names go into a hosts file
// that all pods share, and which Go's resolver caches for five seconds. A Service's address is a TCP proxy.
type network struct {
	mu       sync.Mutex
	services map[string]*service      // by UID
	slices   map[string]endpointSlice // by UID
	names    map[string][]string
}

func startNetwork() (*network, error) {
	n := &network{services: map[string]*service{}, slices: map[string]endpointSlice{}}
	go watch("/api/v1/services", n.serviceChanged)
	go watch("/apis/discovery.k8s.io/v1/endpointslices", func(s endpointSlice, deleted bool) {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.slices[s.Metadata.UID] = s
		if deleted {
			delete(n.slices, s.Metadata.UID)
		}
		n.publish()
	})
	return n, os.MkdirAll(inWork("etc"), 0o755)
}

func (n *network) serviceChanged(s *service, deleted bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	defer n.publish()
	// A pod that is being forked holds a copy of each socket for a moment, so a port that has just been closed may not
	// be free. A port that stays therefore keeps its listener. Open connections stay in any case.
	s.listeners = map[port]net.Listener{}
	if old := n.services[s.Metadata.UID]; old != nil {
		for p, l := range old.listeners {
			if !deleted && slices.Contains(s.Spec.Ports, p) {
				s.listeners[p] = l
			} else {
				_ = l.Close()
			}
		}
	}
	if deleted {
		delete(n.services, s.Metadata.UID)
		return
	}
	n.services[s.Metadata.UID] = s
	for _, p := range s.Spec.Ports {
		if s.Spec.ClusterIP != "None" && s.listeners[p] == nil {
			s.listeners[p] = n.listen(s, p)
		}
	}
}

// endpoints calls f for each ready endpoint of a Service. The caller holds mu.
func (n *network) endpoints(s *service, f func(ip, hostname string, ports []port)) {
	for _, slice := range n.slices {
		m := slice.Metadata
		for _, e := range slice.Endpoints {
			if m.Namespace == s.Metadata.Namespace && m.Labels["kubernetes.io/service-name"] == s.Metadata.Name &&
				e.Conditions.Ready {
				f(e.Addresses[0], e.Hostname, slice.Ports)
			}
		}
	}
}

// publish rewrites the hosts file. The caller holds mu.
func (n *network) publish() {
	var file strings.Builder
	n.names = map[string][]string{}
	add := func(ip, name string) {
		n.names[name] = append(n.names[name], ip)
		fmt.Fprintln(&file, ip, name)
	}
	for _, s := range n.services {
		name := s.Metadata.Name + "." + s.Metadata.Namespace + ".svc.cluster.local"
		if s.Spec.ClusterIP != "None" {
			add(s.Spec.ClusterIP, name)
			continue
		}
		n.endpoints(s, func(ip, hostname string, _ []port) {
			add(ip, name)
			add(ip, hostname+"."+name)
		})
	}
	err := writeFile(inWork("etc", "next"), file.String())
	if err == nil {
		err = os.Rename(inWork("etc", "next"), inWork("etc", "hosts"))
	}
	if err != nil {
		log.Fatal(err)
	}
}

func (n *network) listen(s *service, p port) net.Listener {
	l, err := net.Listen("tcp", net.JoinHostPort(s.Spec.ClusterIP, strconv.Itoa(p.Port)))
	if err != nil {
		log.Fatal(err)
	}
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			go n.forward(client, s, p.Name)
		}
	}()
	return l
}

func (n *network) forward(client net.Conn, s *service, portName string) {
	defer client.Close()
	var addrs []string
	n.mu.Lock()
	n.endpoints(s, func(ip, _ string, ports []port) {
		for _, p := range ports {
			if p.Name == portName {
				addrs = append(addrs, net.JoinHostPort(ip, strconv.Itoa(p.Port)))
			}
		}
	})
	n.mu.Unlock()
	if len(addrs) == 0 {
		return
	}
	server, err := net.DialTimeout("tcp", addrs[rand.N(len(addrs))], 5*time.Second)
	if err != nil {
		return
	}
	go func() {
		defer server.Close()
		_, _ = io.Copy(server, client)
	}()
	_, _ = io.Copy(client, server)
}

// dial connects to a name of the cluster, as a client in a pod would.
func (n *network) dial(ctx context.Context, addr string) (net.Conn, error) {
	name, port, _ := net.SplitHostPort(addr)
	n.mu.Lock()
	ips := n.names[name]
	n.mu.Unlock()
	if len(ips) == 0 {
		return nil, fmt.Errorf("%s does not resolve", name)
	}
	return new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(ips[rand.N(len(ips))], port))
}
