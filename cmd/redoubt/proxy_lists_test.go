package main

import (
	"encoding/json"
	"net"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/app/node/life"
	"github.com/redoubtdb/redoubt/internal/app/node/server"
	"github.com/redoubtdb/redoubt/internal/app/proxy"
	"github.com/redoubtdb/redoubt/internal/app/proxy/statefile"
	"github.com/redoubtdb/redoubt/internal/base/contract/clientuse"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// awaitThroughProxy repeats an idempotent command until it gets the wanted reply.
func awaitThroughProxy(t *testing.T, p *proxy.Proxy, want string, words ...string) {
	t.Helper()
	pollUntil(t, "the proxy serves", func() bool {
		nc, err := p.Connect(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
		testenv.Must(t, err)
		defer nc.Close()
		return replyText(respclient.NewConn(nc).Do(words...)) == want
	})
}

func TestListsOfAddressesWhenTheFirstMachineIsReplaced(t *testing.T) {
	dir := t.TempDir()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		nodes := formCluster(bed, 3) // The later nodes have only the first in their join.
		first, second, third := nodes[0], nodes[1], nodes[2]
		cfg := proxy.Config{
			Nodes: []string{first.resp}, StateDir: dir, Version: "9.9", Dial: bed.access(), Table: server.CommandTable(),
		}
		p, err := proxy.Start(cfg)
		testenv.Must(t, err)
		defer func() { p.Close() }()
		awaitThroughProxy(t, p, "OK", "SET", "order", "1")
		file, err := statefile.Open(dir, statefile.Owner{Nodes: cfg.Nodes})
		testenv.Must(t, err)
		pollUntil(t, "the proxy has saved the members", func() bool {
			rosters, _ := file.Load()
			return len(rosters) == 1 && len(rosters[0].Members) == 3
		})

		var status struct{ Proxies []clientuse.Connected }
		testenv.Must(t, json.Unmarshal([]byte(second.mustRun("cluster", "status", "--output", "json")), &status))
		if all := status.Proxies; len(all) != 1 || all[0].Version != "9.9" || all[0].Hostname == "" || !all[0].Remembers {
			t.Errorf("%+v", all)
		}
		production := func() string {
			out, _, _ := second.run("cluster", "check", "--production", "--output", "json")
			return out
		}
		for _, quiet := range []string{production(), second.mustRun("cluster", "remove", "n3", "--dry-run")} {
			if strings.Contains(quiet, "remaining member") {
				t.Errorf("a false alarm: %s", quiet)
			}
		}

		advice := []string{"give it --nodes " + second.resp + "," + third.resp, "join " + second.resp + " " + third.resp,
			"the join of n2", "the join of n3"}
		testenv.Contains(t, second.mustRun("cluster", "remove", "n1", "--dry-run"), advice...)
		testenv.Contains(t, second.mustRun("cluster", "remove", "n1"), append(advice, "\nwarning: the join of n2 ")...)
		second.awaitCluster("the first node is gone", hasVoters(2))
		testenv.Contains(t, production(), advice...) // It still runs, and shows the cluster's id.
		first.Kill()
		testenv.Contains(t, production(), advice...)

		late := bed.add("n4", false).start("--join=" + first.resp)
		late.await("a node that waits in vain says what to change", func() bool {
			return late.HasLogged(life.NewJoinAdvice) && strings.Contains(late.mustRun("cluster", "status"), life.NewJoinAdvice)
		})
		late.Kill()
		late.start("--join=" + second.resp)
		late.awaitCluster("the advice helps", hasVoters(3))
		second.mustRun("cluster", "remove", "n4")

		p.Close()
		p, err = proxy.Start(cfg)
		testenv.Must(t, err)
		awaitThroughProxy(t, p, "1", "GET", "order")
		second.await("the status has the advice", func() bool { return strings.Contains(second.mustRun("cluster", "status"), advice[0]) })
	})
}
