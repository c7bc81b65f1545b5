package adminhttp_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/shard"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/node/adminhttp"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// port is an HTTP server in front of an in-memory RESP server.
type port struct {
	t                   *testing.T
	at                  string
	connect             func(client net.Addr) (net.Conn, error) // to the RESP server
	health              atomic.Pointer[adminhttp.Health]
	open, profiles, far atomic.Bool
}

// echoHistory answers with the span that it is asked for.
type echoHistory struct{}

func (echoHistory) Run(ctx context.Context) { <-ctx.Done() }

func (echoHistory) Window(span time.Duration) ([]byte, error) { return json.Marshal(span.String()) }

func start(t *testing.T, lines ...string) *port {
	t.Helper()
	return startWith(t, func(*adminhttp.Options) {}, lines...)
}

func startWith(t *testing.T, change func(*adminhttp.Options), lines ...string) *port {
	t.Helper()
	node := resptest.Start(t, lines...)
	p := &port{t: t, connect: node.Connect}
	p.health.Store(&adminhttp.Health{})
	o := adminhttp.Options{
		Addr: "127.0.0.1:0", Health: func() adminhttp.Health { return *p.health.Load() },
		Connect: func(client net.Addr) (net.Conn, error) {
			if p.far.Load() {
				client = &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 1}
			}
			return p.connect(client)
		},
		Metrics:     http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "figures") }),
		OpenMetrics: p.open.Load, Profiles: p.profiles.Load, History: echoHistory{},
		Users: node.Users, Databases: func() []int { return []int{0, 3} },
		Targets: func(context.Context) ([]link.TargetGroup, error) {
			if why := p.health.Load().Waiting; why != "" {
				return nil, errors.New(why)
			}
			return []link.TargetGroup{{Targets: []string{"a:8379"}}}, nil
		},
		Shards: func(context.Context) slots.Status {
			return slots.Status{Self: "all shards", Shards: []slots.ShardStatus{{WriteRefusal: `it lacks "private"`}}}
		},
		OtherShards: func(context.Context) []shard.Members {
			parked := cluster.MemberStatus{ID: "n2", Problems: []string{`it has died in SET "private"`}}
			st := cluster.ClusterStatus{Problems: []string{"the archive fails"}, Members: []cluster.MemberStatus{parked}}
			return []shard.Members{{Shard: "told", Status: st, Told: true}, {Shard: "silent"}}
		},
	}
	change(&o)
	s, err := adminhttp.Listen(o)
	testenv.Must(t, err)
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	p.at = "http://" + s.Addr()
	return p
}

// ask sends a request and returns status and body. change may alter it.
func (p *port) ask(method, path, body string, change func(*http.Request)) (int, string) {
	p.t.Helper()
	r, err := http.NewRequest(method, p.at+path, strings.NewReader(body))
	testenv.Must(p.t, err)
	if change != nil {
		change(r)
	}
	a, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(r)
	testenv.Must(p.t, err)
	defer a.Body.Close()
	b, err := io.ReadAll(a.Body)
	testenv.Must(p.t, err)
	return a.StatusCode, string(b)
}

// expect sends a GET request and checks the status and a part of the response.
func (p *port) expect(path string, change func(*http.Request), status int, text string) {
	p.t.Helper()
	if got, body := p.ask("GET", path, "", change); got != status || !strings.Contains(body, text) {
		p.t.Errorf("%s: %d %q, want %d %q", path, got, body, status, text)
	}
}

// post sends a POST request, checks the status and returns the response.
func (p *port) post(path, body string, change func(*http.Request), status int) string {
	p.t.Helper()
	got, response := p.ask("POST", path, body, change)
	if got != status {
		p.t.Fatalf("%s: %d %q, want %d", path, got, response, status)
	}
	return response
}

func TestHealth(t *testing.T) {
	p := start(t, "requirepass secret")
	for _, c := range []struct {
		health                          adminhttp.Health
		healthz, readyz, lead, followed int
		line                            string
	}{
		{adminhttp.Health{Leader: true}, 200, 200, 200, 503, "leader"},
		{adminhttp.Health{}, 200, 200, 503, 200, "follower"},
		{adminhttp.Health{Waiting: "it joins"}, 200, 503, 503, 503, "it joins"},
		{adminhttp.Health{Failed: "its disk is gone"}, 503, 503, 503, 503, "its disk is gone"},
	} {
		p.health.Store(&c.health)
		p.expect("/healthz", nil, c.healthz, "")
		p.expect("/readyz", nil, c.readyz, c.line)
		p.expect("/leader", nil, c.lead, c.line)
		p.expect("/follower", nil, c.followed, c.line)
	}
}

func withPassword(password string) func(*http.Request) {
	return func(r *http.Request) { r.SetBasicAuth("default", password) }
}

func byName(r *http.Request) { r.Host = "rebound.example:80" }

func TestMetricsRequireAuth(t *testing.T) {
	p := start(t, "requirepass secret")
	p.expect("/metrics", nil, 401, "NOAUTH")
	p.expect("/metrics", withPassword("wrong"), 401, "WRONGPASS")
	p.expect("/metrics", withPassword("secret"), 200, "figures")
	p.expect("/metrics", func(r *http.Request) { byName(r); withPassword("secret")(r) }, 200, "figures")
	p.open.Store(true)
	p.expect("/metrics", nil, 200, "figures")

	p.expect("/debug/pprof/", withPassword("secret"), 404, "http-pprof")
	p.profiles.Store(true)
	p.expect("/debug/pprof/", nil, 401, "NOAUTH")
	p.expect("/debug/pprof/", withPassword("secret"), 200, "goroutine")
}

// Without a password only local clients are admitted, and DNS rebinding is refused.
func TestWithoutPassword(t *testing.T) {
	p := start(t)
	p.expect("/metrics", nil, 200, "figures")
	p.expect("/metrics", byName, 403, "address")
	p.expect("/metrics", func(r *http.Request) { byName(r); withPassword("any")(r) }, 403, "address")
	p.far.Store(true)
	p.expect("/metrics", nil, 403, "DENIED")
	p.expect("/healthz", byName, 200, "ok")
}

func asJSON(r *http.Request) { r.Header.Set("Content-Type", "application/json") }

func (p *port) login(password string) (token string) {
	p.t.Helper()
	status, body := p.ask("POST", "/api/login", `{"password":"`+password+`"}`, asJSON)
	var out struct{ Token string }
	if err := json.Unmarshal([]byte(body), &out); err != nil || status != 200 || out.Token == "" {
		p.t.Fatalf("%d %q", status, body)
	}
	return out.Token
}

func TestConsoleSessions(t *testing.T) {
	p := start(t, "requirepass secret")
	p.expect("/", nil, 200, "<title>Redoubt")
	p.expect("/api/cluster", nil, 401, "log in")
	p.expect("/api/cluster", withPassword("secret"), 401, "log in") // a browser would add it for any page
	p.post("/api/login", `{"password":"wrong"}`, asJSON, 401)
	p.post("/api/login", `{"password":"secret"}`, nil, 415) // A form on another site cannot send JSON.
	token := p.login("secret")
	withToken := func(r *http.Request) { asJSON(r); r.Header.Set("Authorization", "Bearer "+token) }
	p.expect("/api/cluster", withToken, 200, "{")
	p.expect("/api/history?span=3h", withToken, 200, "3h0m0s")
	p.expect("/api/history?span=long", withToken, 400, "duration")
	p.post("/api/do", `{"do":"snapshot"}`, withToken, 200)
	p.post("/api/do", `{"do":"flushall"}`, withToken, 404)
	p.post("/api/do", `{"do":"snapshot"}`, asJSON, 401)
	p.ask("POST", "/api/logout", "", withToken)
	p.expect("/api/cluster", withToken, 401, "log in")
}

func TestTargetsNeedWhatMetricsNeed(t *testing.T) {
	p := start(t, "requirepass secret", "user monitor on >secret +info", "user app on >secret +get ~*")
	as := func(user string) func(*http.Request) {
		return func(r *http.Request) { r.SetBasicAuth(user, "secret") }
	}
	p.expect("/targets", nil, 401, "NOAUTH")
	p.expect("/targets", as("app"), 403, "NOPERM")
	p.expect("/targets", as("monitor"), 200, `[{"targets":["a:8379"]}]`)
	p.open.Store(true)
	p.expect("/targets", nil, 200, "a:8379")
	p.health.Store(&adminhttp.Health{Waiting: "no leader"})
	p.expect("/targets", nil, 503, "no leader")
}
