package walker

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

const (
	denied    = "-NOPERM this user has no permissions to run the command\r\n"
	emptyPage = "*2\r\n$1\r\n0\r\n*0\r\n"
)

func bulk(text string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text) }

func array(texts ...string) string {
	reply := fmt.Sprintf("*%d\r\n", len(texts))
	for _, text := range texts {
		reply += bulk(text)
	}
	return reply
}

// server has replies by the first two words of a command, or by the first. They may change until it is used.
type server struct {
	addr    string
	replies sync.Map
}

func serve(t *testing.T, replies map[string]string) *server {
	s := new(server)
	for command, reply := range replies {
		s.replies.Store(command, reply)
	}
	s.addr = resptest.Fake(t, func(words []string) string {
		for _, command := range []string{strings.Join(words[:min(len(words), 2)], " "), words[0]} {
			if reply, ok := s.replies.Load(command); ok {
				return reply.(string)
			}
		}
		return "-ERR unknown command\r\n"
	})
	return s
}

func (s *server) slotsRow(first, last int, id string) string {
	host, port, _ := net.SplitHostPort(s.addr)
	return fmt.Sprintf("*3\r\n:%d\r\n:%d\r\n*3\r\n%s:%s\r\n%s", first, last, bulk(host), port, bulk(id))
}

func open(t *testing.T, addr string) (*Source, *Conn, *[]string) {
	t.Helper()
	warnings := new([]string)
	s, err := Open(t.Context(), []string{addr}, Options{Warn: func(text string) { *warnings = append(*warnings, text) }})
	testenv.Must(t, err)
	t.Cleanup(s.Disconnect)
	c, err := s.Conn(t.Context(), s.Masters[0].Addr)
	testenv.Must(t, err)
	return s, c, warnings
}

func TestParseClusterNodes(t *testing.T) {
	got, err := parseClusterNodes(`c ::1:3@13 slave,fail a 0 0 1 disconnected
a :1@11 myself,master - 0 0 1 connected 0-5 6 [6->-b] [9-<-b]
b 10.0.0.2:2@12,two,shard-id=x master - 0 0 2 connected 7-16383
`, "one:1", true)
	want := []Node{
		{ID: "c", Addr: "[::1]:3", failed: true},
		{ID: "a", Addr: "one:1", Slots: slots.Range(0, 6), moving: slots.Range(6, 6).Union(slots.Range(9, 9))},
		{ID: "b", Addr: "two:2", Slots: slots.Range(7, 16383)},
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("%v, %v", got, err)
	}
}

func TestDatabases(t *testing.T) {
	for name, tc := range map[string]struct {
		replies map[string]string
		want    []int
		warns   bool
	}{
		"listed":         {map[string]string{"INFO": bulk("# Keyspace\r\ndb3:keys=1\r\n")}, []int{0, 3}, false},
		"none listed":    {map[string]string{"INFO": bulk("# Keyspace\r\n")}, []int{0}, false},
		"no section":     {map[string]string{"INFO": bulk("role:master"), "SELECT 1": "+OK\r\n", "DBSIZE": ":1\r\n"}, []int{0, 1}, false},
		"no INFO":        {map[string]string{"INFO": denied, "SELECT 1": "+OK\r\n", "DBSIZE": ":1\r\n"}, []int{0, 1}, false},
		"ignores SELECT": {map[string]string{"INFO": bulk("role:master"), "SELECT": "+OK\r\n", "DBSIZE": ":1\r\n"}, []int{0}, false},
		"no SELECT":      {map[string]string{"INFO": denied, "SELECT": denied}, []int{0}, true},
	} {
		_, c, warnings := open(t, serve(t, tc.replies).addr)
		if got, err := c.Databases(); err != nil || !slices.Equal(got, tc.want) || (len(*warnings) > 0) != tc.warns {
			t.Errorf("%s: %v, %v, warnings %q", name, got, err, *warnings)
		}
	}
}

func TestScanIsComparedWithDBSize(t *testing.T) {
	onePage := "*2\r\n$1\r\n0\r\n" + array("a")
	for _, tc := range []struct {
		page, size string
		want       error
		warns      bool
	}{
		{emptyPage, ":0\r\n", nil, false},
		{emptyPage, ":1\r\n", ErrScanFindsNothing, false},
		{emptyPage, denied, nil, true},
		{onePage, ":20\r\n", nil, false},
		{onePage, ":1000\r\n", nil, true},
	} {
		_, c, warnings := open(t, serve(t, map[string]string{"SCAN": tc.page, "DBSIZE": tc.size}).addr)
		err := c.Scan(t.Context(), 0, "", func([]string) error { return nil })
		if !errors.Is(err, tc.want) || (len(*warnings) > 0) != tc.warns {
			t.Errorf("%q of %q: %v, warnings %q", tc.page, tc.size, err, *warnings)
		}
	}
}

func TestCheckServing(t *testing.T) {
	for _, tc := range []struct {
		info, scan string
		want       error
	}{
		{"role:slave\r\nmaster_link_status:up", emptyPage, nil},
		{"role:slave\r\nmaster_link_status:down", emptyPage, ErrNoMaster},
		{"role:slave", "-MASTERDOWN Link with MASTER is down\r\n", ErrNoMaster},
		{"loading:1", "-LOADING Redis is loading\r\n", ErrLoading},
	} {
		_, c, _ := open(t, serve(t, map[string]string{"INFO": bulk(tc.info), "SCAN": tc.scan}).addr)
		if err := c.CheckServing(); !errors.Is(err, tc.want) {
			t.Errorf("%q: %v", tc.info, err)
		}
	}
}

func TestClusterOfAReadOnlyUser(t *testing.T) {
	readOnly := map[string]string{"INFO": denied, "CLUSTER NODES": denied, "HELLO": array("mode", "cluster")}
	a, b := serve(t, readOnly), serve(t, readOnly)
	rows := "*2\r\n" + a.slotsRow(0, 99, "a") + b.slotsRow(100, 16383, "b")
	a.replies.Store("CLUSTER SLOTS", rows)
	b.replies.Store("CLUSTER SLOTS", rows)
	s, _, warnings := open(t, b.addr)
	want := []Node{{ID: "a", Addr: a.addr, Slots: slots.Range(0, 99)}, {ID: "b", Addr: b.addr, Slots: slots.Range(100, 16383)}}
	if err := s.CheckSettled(t.Context()); err != nil || !slices.Equal(s.Masters, want) || len(*warnings) != 1 {
		t.Errorf("%v, %v, warnings %q", s.Masters, err, *warnings)
	}
	b.replies.Store("CLUSTER SLOTS", "*1\r\n"+b.slotsRow(0, 16383, "b"))
	if err := s.CheckSettled(t.Context()); !errors.Is(err, ErrUnsettled) {
		t.Errorf("after a move: %v", err)
	}
}

func TestHalfMovedSlotIsNamed(t *testing.T) {
	a := serve(t, map[string]string{"INFO": bulk("cluster_enabled:1")})
	a.replies.Store("CLUSTER NODES", bulk("a "+a.addr+"@1 myself,master - 0 0 1 connected 0-16383 [77->-b]\n"))
	s, _, _ := open(t, a.addr)
	testenv.Contains(t, fmt.Sprint(s.CheckSettled(t.Context())), "half moved the slots 77")
}

func TestUnreachableNodesGiveWayToTheAddressesForClients(t *testing.T) {
	hangsUp := testenv.Serve(t, func(nc net.Conn) { _ = nc.Close() })
	a := serve(t, map[string]string{
		"INFO": bulk("cluster_enabled:1"), "CLUSTER NODES": bulk("a " + hangsUp + "@1 myself,master - 0 0 1 connected 0-16383\n"),
	})
	a.replies.Store("CLUSTER SLOTS", "*1\r\n"+a.slotsRow(0, 16383, "a"))
	s, c, _ := open(t, a.addr)
	if err := s.CheckSettled(t.Context()); err != nil || c.Addr != a.addr {
		t.Errorf("%s: %v", c.Addr, err)
	}
}

func TestSentinelLeadsToItsOnlyMaster(t *testing.T) {
	master := serve(t, map[string]string{"INFO": bulk("role:master")})
	host, port, _ := net.SplitHostPort(master.addr)
	row := array("name", "orders", "ip", host, "port", port)
	sentinel := serve(t, map[string]string{"INFO": bulk("redis_mode:sentinel"), "SENTINEL MASTERS": "*1\r\n" + row})
	if _, c, _ := open(t, sentinel.addr); c.Addr != master.addr {
		t.Errorf("the master is %s", c.Addr)
	}
	sentinel.replies.Store("SENTINEL MASTERS", "*2\r\n"+row+row)
	_, err := Open(t.Context(), []string{sentinel.addr}, Options{})
	testenv.Contains(t, fmt.Sprint(err), "is a Sentinel", "orders at "+master.addr)
}
