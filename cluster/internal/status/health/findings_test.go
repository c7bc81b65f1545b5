package health

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
)

// n1 leads. A value that begins with "w" is a witness's, and "-" is that of a build which does not report the setting.
func TestWhoIsAtFault(t *testing.T) {
	for settings, want := range map[string]string{
		"maxclients 5 5 5":  "",
		"maxclients 5 5 -":  "",
		"maxclients 5 5 w9": "",
		"maxclients 9 5 5": "n1 it differs from n2, n3 in maxclients: run `redoubt cluster config set maxclients 5`; to make that " +
			"last, put `maxclients 5` into the nodes' files",
		"maxclients 9 5": "n2 it differs from n1 in maxclients: run `redoubt cluster config set maxclients 9`; to make that " +
			"last, put `maxclients 9` into the nodes' files",
		"maxmemory 0 7": "n1 it has no maxmemory, unlike n2: run `redoubt cluster config set maxmemory 7`; to make that " +
			"last, put `maxmemory 7` into the nodes' files",
		"port 0 0 open":        "n3 it differs from n1, n2 in port: put `port 0` into its file, and restart it",
		"masterauth h1 h1 wh2": "n3 it differs from n1, n2 in masterauth: give all nodes the current value",
	} {
		words := strings.Fields(settings)
		var nodes []*api.NodeStatus
		for i, value := range words[1:] {
			n := &api.NodeStatus{ID: fmt.Sprint("n", i+1)}
			if value, n.Witness = strings.CutPrefix(value, "w"); value != "-" {
				n.Settings = map[string]api.Setting{words[0]: {Value: value, Secret: value[0] == 'h'}}
			}
			nodes = append(nodes, n)
		}
		got := ""
		for id, all := range findings(nodes, "n1") {
			for _, f := range all {
				got += id + " " + f.Text
			}
		}
		if got != want {
			t.Errorf("%s: %q", settings, got)
		}
	}
}

// Only the leader reports it, and is no worse a leader for it.
func TestLogTimeFarAhead(t *testing.T) {
	for ahead, want := range map[time.Duration]int{-time.Hour: 0, 30 * time.Second: 0, 2 * time.Minute: 1, 8760 * time.Hour: 1} {
		leader := &api.NodeStatus{ID: "n1", LogTimeAheadMillis: ahead.Milliseconds()}
		follower := &api.NodeStatus{ID: "n2", LogTimeAheadMillis: ahead.Milliseconds()}
		found := findings([]*api.NodeStatus{leader, follower}, "n1")
		if len(found["n1"]) != want || len(found["n2"]) != 0 {
			t.Errorf("%s ahead: %+v", ahead, found)
		}
		for _, f := range found["n1"] {
			if f.Topic != finding.Clocks || !f.Advisory || !strings.Contains(f.Text, finding.LogTimePage) {
				t.Errorf("%s ahead: %+v", ahead, f)
			}
		}
	}
}

func TestAdvisedLimitHoldsTheData(t *testing.T) {
	for limits, want := range map[string]string{
		"2000 500 500":   "set maxmemory 2000`",
		"2000 1000 1000": "set maxmemory 1000`",
		"2000 995 995":   "set maxmemory 995`", // a full cache
		"0 500 500":      "set maxmemory 0`",
		"0 500 2000":     "set maxmemory 2000`",
		"900 500 500":    "more than any node's limit",
	} {
		var nodes []*api.NodeStatus
		for i, limit := range strings.Fields(limits) {
			setting := api.Setting{Value: limit, DataBytes: 1000 - 500*int64(i)} // The followers lag.
			nodes = append(nodes, &api.NodeStatus{ID: string(rune('a' + i)), Settings: map[string]api.Setting{"maxmemory": setting}})
		}
		found := findings(nodes, "a")
		for _, all := range found {
			if len(all) > 0 && !strings.Contains(all[0].Text, want) {
				t.Errorf("%s: %s", limits, all[0].Text)
			}
		}
		if len(found["a"])+len(found["b"]) == 0 {
			t.Errorf("%s: no finding", limits)
		}
	}
}
