package main

import (
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/testport"
)

// tracks is the table of TestFirstAddress.
var tracks = map[string]track{
	"data":    {members: 2, prepare: prepareData, stages: dataStages},
	"members": {members: 3, prepare: prepareMembers, stages: memberStages},
	"shards":  {members: 2, prepare: prepareShards, stages: shardStages},
}

// oddIsDown excuses a command that needs all members.
var oddIsDown = byFault{cutOff: `\bodd\b`, loading: `\bodd\b`, frozen: `\bodd\b`}

// notAllFollow also excuses a roll that looks just after an election, before each member has heard of the new leader.
var notAllFollow = byFault{
	cutOff: oddIsDown[cutOff], loading: oddIsDown[loading], frozen: oddIsDown[frozen],
	election: `nothing was restarted: n\d is not healthy \(candidate\)`,
}

const noLeader = "no leader"

var dataStages = []stage{{
	{line: "backup --require-leader -o $OUT", shows: fileHasLateKey},
	{line: "backup --follower -o $OUT", shows: fileHasLateKey},
	{line: "export -o $OUT", shows: fileHasLateKey},
	{line: "usage --all --keys data:*", shows: prints("data:late")},
	{line: "diff --keys data:* $BACKUP redis://$LIST", shows: prints("2 equal, 0 different")},
	{line: "feed tail changes --until-caught-up", shows: prints("fed:late")},
	{line: "top --once", shows: prints("n1", "n2")},
	{line: "cluster acl passwords", shows: prints("n1", "n2")},
	{line: "archive status", shows: namesCluster},
	{line: "archive search --keys data:*", shows: prints("late-value")},
	{line: "archive history data:late", shows: prints("late-value")},
	{line: "archive verify", shows: namesCluster},
	{line: "archive drill --no-record", shows: namesCluster},
}, {
	{line: "import --merge $DUMP", done: replies("v", "GET", "imported")},
	{line: "restore --before DEL --keys lost --only-missing --yes", done: replies("v", "GET", "lost")},
	{line: "revert --keys spoiled --since $SINCE --until $UNTIL --yes", done: replies("good", "GET", "spoiled")},
	{line: "cluster acl setuser app on", done: replies("app default", "ACL", "USERS")},
}, {
	{line: "archive base", done: hasNewBase},
}, {
	{line: "restore --yes $BACKUP", done: replies("data:late", "KEYS", "[di]*[ed]")}, // The key imported goes.
}, {
	{line: "cluster transfer-leader n2", prepare: letN1Lead, done: n2Leads},
}, {
	{line: "cluster switch-zone b --yes --patience $PATIENCE", done: member("n1", func(m cluster.MemberStatus) bool { return m.Standby }), excuses: oddIsDown},
}}

func prepareData(t *testing.T, w *world) {
	now := func() string { return time.Now().UTC().Format("2006-01-02T15:04:05.000Z") }
	dir := w.bed.newDir()
	w.words["BACKUP"], w.words["DUMP"] = dir+"/backup.rdb", dir+"/dump.rdb"
	w.do(t, "MSET", "spoiled", "good", "imported", "v")
	w.leader(t).run("export", "-o", w.words["DUMP"])
	w.do(t, "MSET", "lost", "v")
	w.do(t, "DEL", "imported", "lost")
	w.leader(t).run("backup", "-o", w.words["BACKUP"])
	w.words["SINCE"] = now()
	w.do(t, "SET", "spoiled", "bad")
	w.words["UNTIL"] = now()
	w.do(t, "FEED", "CREATE", "changes", "PREFIX", "1", "fed:")
	w.do(t, "SET", "fed:late", "v")
	w.awaitArchive(t)
}

func (w *world) awaitArchive(t *testing.T) {
	w.preparedIndex = infoNumber(w.leader(t), "raft_applied_index")
	pollUntil(t, "the archive has all", func() bool { return infoNumber(w.leader(t), "archive_to_index") >= w.preparedIndex })
}

// processTrack is the table of TestFirstAddressOfProcesses. It has the commands that are servers.
var processTrack = track{members: 2, prepare: prepareServers, stages: []stage{{
	{line: "archive serve --port $SERVE_PORT", run: askServer("GET", "data:late"), shows: prints("late-value")},
	{
		line: "proxy --cluster $ID --nodes $STANDALONE_LIST --listen 127.0.0.1:$PROXY_PORT",
		run:  askServer("SET", "proxied", "v"), done: replies("v", "GET", "proxied"),
	},
}}}

func prepareServers(t *testing.T, w *world) {
	w.words["SERVE_PORT"], w.words["PROXY_PORT"] = strconv.Itoa(testport.Reserve(t, 1)), strconv.Itoa(testport.Reserve(t, 1))
	w.awaitArchive(t)
}

var memberStages = []stage{{
	{line: "cluster status", shows: showsFirstNode, ofFirstNode: true},
	{line: "cluster check --patience $CHECK_PATIENCE", shows: func(c *cell, _ string) bool { return oddIsDown[c.fault] == "" }, excuses: oddIsDown},
	{line: "cluster config", shows: prints(), excuses: oddIsDown},
	{line: "cluster config get zone", shows: prints("n1", "n2", "n3"), excuses: oddIsDown},
	{line: "cluster snapshot", done: hasSnapshot, excuses: byFault{removed: "was removed", loading: "still loading"}},
	{line: "cluster recover --dry-run", declines: "needs no recovery|the cluster is not lost"},
	{line: "cluster abandon 0123456789abcdef --yes", declines: "not in 0123456789abcdef"},
	{line: "cluster discard n2 --yes", declines: "keeps no"},
	{line: "cluster correct-time --yes", shows: prints("nothing was changed")},
	{line: "cluster retry-entry", declines: "parked"},
	{line: "cluster void-entry 2 --yes", declines: "has finished entry 2", excuses: byFault{election: noLeader}},
}, {
	{line: "cluster config set maxclients 777 --patience $PATIENCE", done: replies("maxclients 777", "CONFIG", "GET", "maxclients"), excuses: oddIsDown},
}, {
	{line: "cluster config set timeout 777 --patience $PATIENCE", done: replies("timeout 777", "CONFIG", "GET", "timeout"), excuses: oddIsDown},
}, {
	{line: "cluster roll --lose-unsaved-settings --skip $ALL_BUT_N3 --restart-command $RESTART_N3", run: restartN3, done: n3HasRestarted, excuses: notAllFollow},
}, {
	{line: "cluster drain n2", done: member("n2", func(m cluster.MemberStatus) bool { return m.Drained })},
	{line: "cluster demote n3", done: member("n3", func(m cluster.MemberStatus) bool { return !m.Voter })},
	{line: "cluster join --addr $N4 --to $LIST", done: isMember("n4")},
}, {
	{line: "cluster undrain n2", done: member("n2", func(m cluster.MemberStatus) bool { return !m.Drained })},
	{line: "cluster promote n3", done: member("n3", func(m cluster.MemberStatus) bool { return m.Voter })},
}, {
	{line: "cluster remove n3", done: func(c *cell) bool { return !isMember("n3")(c) }},
}}

func prepareMembers(t *testing.T, w *world) {
	w.words["N4"] = w.startNode("n4", false, "--standby").resp
	w.words["N3_RUN"] = infoField(w.members[2], "run_id")
	w.words["RESTART_FILE"] = w.bed.newDir() + "/restart"
	w.words["RESTART_N3"] = "touch " + w.words["RESTART_FILE"]
	w.words["ALL_BUT_N3"] = "n1,n2"
	if _, listed := w.status(t).Member("odd"); listed {
		w.words["ALL_BUT_N3"] += ",odd"
	}
}

var shardStages = []stage{{
	{line: "cluster add-shard $SECOND $THIRD --yes", done: hasShards(3)},
}, {
	{line: "cluster move-slots 0-99 --to $SECOND --ignore-differences --yes", done: ownsSlots("second", 100)},
	{
		line: "cluster copy-users-and-functions $THIRD --yes",
		prepare: func(c *cell) {
			c.others["third"].ask("FUNCTION", "LOAD", "#!lua name=shop\nredis.register_function('greet', function() return 'hello' end)")
		},
		done: replies("hello", "FCALL", "greet", "0"),
	},
	{line: "cluster fence-shard $THIRD --yes", done: func(c *cell) bool { return c.others["third"].HasLogged("fence") }},
}, {
	{line: "cluster rebalance --yes", done: ownsSlots("third", slots.Count/3)},
	{line: "cluster shards", shows: func(c *cell, output string) bool { return strings.Contains(output, c.others["third"].resp) }},
	{line: "cluster unfence-shard $THIRD --risk-two-owners --yes", declines: "not fenced"},
	{line: "cluster cancel-migration ffffffff --yes", declines: "matches 0 pending migrations"},
}, {
	{line: "cluster retire-shards 127.0.0.2 --yes", done: hasShards(2)},
}, {
	{line: "cluster remove-shard $THIRD --yes", done: hasShards(1)},
}, {
	{line: "cluster unshard --yes", done: func(c *cell) bool { return c.shards().Cluster == "" }},
}}

func prepareShards(_ *testing.T, w *world) {
	for _, name := range []string{"second", "third"} {
		n := w.bed.add(name, false)
		flags := []string{"--bootstrap", "--bootstrap-force", "--archive-url", "file://" + w.archive}
		if name == "second" { // This puts it into a domain of its own.
			flags = append(flags, "--raft-addr", "127.0.0.2:7379")
		}
		w.others[name] = n.start(flags...)
		w.words[strings.ToUpper(name)] = n.resp
	}
}

func prints(texts ...string) func(*cell, string) bool {
	return func(_ *cell, output string) bool {
		return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(output, text) })
	}
}

func replies(want string, words ...string) func(*cell) bool {
	return func(c *cell) bool { return c.do(c.t, words...) == want }
}

func fileHasLateKey(c *cell, output string) bool {
	mayWarn := c.fault == election // The election may take longer than a copy waits that can do without a leader.
	return (mayWarn || !strings.Contains(output, staleWarning)) && strings.Contains(testenv.ReadText(c.t, c.out), "late-value")
}

// askServer runs a command that is a server, and adds its reply to an idempotent command to its output.
func askServer(words ...string) func(*cell, []string) result {
	return func(c *cell, args []string) result {
		port := c.words["SERVE_PORT"]
		if args[0] == "proxy" {
			port = c.words["PROXY_PORT"]
		}
		p, addr := launch(c.t, args...), localHost+":"+port
		defer p.stop()
		reply := ""
		pollUntil(c.t, "it replies or ends", func() bool {
			v, err := new(clusterclient.Admin).Do(c.t.Context(), addr, words...)
			reply = v.Text()
			return isClosed(p.done) || !retry.MayPass(err)
		})
		if isClosed(p.done) {
			return result{p.out.String(), p.cmd.ProcessState.ExitCode()}
		}
		return result{output: reply + "\n" + p.out.String()}
	}
}

func infoNumber(n *bedNode, name string) int {
	number, _ := strconv.Atoi(infoField(n, name))
	return number
}

func hasNewBase(c *cell) bool {
	return infoNumber(c.leader(c.t), "archive_base_index") >= c.preparedIndex
}

func namesCluster(c *cell, output string) bool {
	return strings.Contains(output, slots.ShardID(c.clusterID))
}

func n2Leads(c *cell) bool { return c.leader(c.t).id == "n2" }

func letN1Lead(c *cell) { c.leader(c.t).mustRun("cluster", "transfer-leader", "n1") }

func showsFirstNode(c *cell, output string) bool {
	return strings.Contains(output, infoField(c.firstToAnswer(), "raft_cluster_id"))
}

func hasSnapshot(c *cell) bool { return infoNumber(c.firstToAnswer(), "raft_snapshot_index") > 0 }

// restartN3 plays the supervisor, which restarts the node once the command has asked for that with a file.
func restartN3(c *cell, args []string) result {
	ended := make(chan result, 1)
	go func() { ended <- c.runToEnd(args) }()
	for {
		select {
		case got := <-ended:
			return got
		case <-time.After(awaitPause):
			if os.Remove(c.words["RESTART_FILE"]) == nil {
				c.restart(c.members[2])
			}
		}
	}
}

func n3HasRestarted(c *cell) bool {
	works := member("n3", func(m cluster.MemberStatus) bool { return !m.Drained && m.State != cluster.StateUnreachable })
	return infoField(c.members[2], "run_id") != c.words["N3_RUN"] && works(c)
}

func member(id string, holds func(cluster.MemberStatus) bool) func(*cell) bool {
	return func(c *cell) bool {
		m, listed := c.status(c.t).Member(id)
		return listed && holds(m)
	}
}

func isMember(id string) func(*cell) bool {
	return member(id, func(cluster.MemberStatus) bool { return true })
}

func (c *cell) shards() *slots.Status {
	st, err := clusterclient.Shards(c.t.Context(), c.leader(c.t).admin())
	testenv.Must(c.t, err)
	return st
}

func hasShards(n int) func(*cell) bool {
	return func(c *cell) bool { return len(c.shards().Shards) == n }
}

func ownsSlots(name string, atLeast int) func(*cell) bool {
	return func(c *cell) bool {
		st, err := clusterclient.Shards(c.t.Context(), c.others[name].admin())
		testenv.Must(c.t, err)
		return clusterclient.FindShard(st, st.Self).Owned.Len() >= atLeast
	}
}
