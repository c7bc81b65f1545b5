package testcluster

import (
	"cmp"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Proxy is a process of "redoubt proxy".
type Proxy struct {
	Addr, HTTPAddr string
	*Process
}

// ProxyOptions configures a Proxy.
type ProxyOptions struct {
	// Nodes has the standalone ports with which it begins.
	Nodes []string
	Flags []string
	// Binary and Log, if set, replace the program under test and a temporary log file.
	Binary, Log string
	// Wrapper is a command to which the proxy's command line is appended.
	Wrapper []string
}

// DedicatedEnv names a variable that gives --dedicated-connections to the proxies of the program under test.
const DedicatedEnv = "REDOUBT_TEST_DEDICATED"

// StartProxy starts a proxy, and waits until it listens.
func StartProxy(t T, o ProxyOptions) *Proxy {
	t.Helper()
	if o.Binary == "" {
		o.Binary = Binary(t)
		if os.Getenv(DedicatedEnv) != "" {
			o.Flags = append([]string{"--dedicated-connections"}, o.Flags...)
		}
	}
	p := &Proxy{Addr: FreeAddr(t), HTTPAddr: FreeAddr(t)}
	command := []string{o.Binary, "proxy", "--listen", p.Addr, "--http", p.HTTPAddr, "--nodes", strings.Join(o.Nodes, ",")}
	p.Process = Execute(t, "proxy", cmp.Or(o.Log, filepath.Join(t.TempDir(), "proxy.log")), slices.Concat(o.Wrapper, command, o.Flags)...)
	Await(t, "the proxy listens", func() bool {
		if !p.Running() {
			t.Fatal("the proxy has exited")
		}
		status, _ := p.Get("/healthz")
		return status == http.StatusOK
	})
	return p
}

// StartProxy starts a proxy that is given the first node's standalone port, and waits until it knows all nodes.
func (c *Cluster) StartProxy(flags ...string) *Proxy {
	c.t.Helper()
	if !c.o.DefaultTimeouts {
		flags = append([]string{"--timeout", "20s"}, flags...)
	}
	if c.o.Password != "" {
		flags = append([]string{"--password", c.o.Password}, flags...)
	}
	p := StartProxy(c.t, ProxyOptions{Nodes: []string{c.Nodes[0].StandaloneAddr}, Flags: flags})
	p.AwaitNodes(len(c.Up()))
	return p
}

// AwaitNodes waits until the proxy protects writes, and reaches the leader and at least n nodes.
func (p *Proxy) AwaitNodes(n int) {
	p.t.Helper()
	Await(p.t, "the proxy reaches the nodes", func() bool {
		return p.Metric("nodes_answering") >= int64(n) && p.Metric("leader_reachable") == 1 && p.Metric("protected") == 1
	})
}

// Get returns the status and the body of an HTTP request, or 0 if there is no response.
func (p *Proxy) Get(path string) (status int, body string) {
	response, err := (&http.Client{Timeout: AwaitTimeout}).Get("http://" + p.HTTPAddr + path)
	if err != nil {
		return 0, ""
	}
	defer response.Body.Close()
	b, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(b)
}

// Metric returns the value of redoubt_proxy_NAME, or -1 if there is none.
func (p *Proxy) Metric(name string) int64 {
	_, body := p.Get("/metrics")
	for line := range strings.Lines(body) {
		if text, found := strings.CutPrefix(line, "redoubt_proxy_"+name+" "); found {
			value, _ := strconv.ParseFloat(strings.TrimSpace(text), 64)
			return int64(value)
		}
	}
	return -1
}
