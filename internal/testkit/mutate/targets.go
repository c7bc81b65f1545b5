package main

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// target is code whose mutants are tried.
type target struct {
	path string
	// only limits the mutants to those of some files and functions, which are separated by blanks.
	only string
	// testPaths has the packages of the tests, if that is not just path. tests is a regexp for their names.
	testPaths, tests string
}

// targets is the code whose decisions keep writes safe.
var targets = []target{
	{path: "./cluster/internal/members/clones"},
	{path: "./cluster/internal/disk/compaction", only: compactionDecisions},
	{path: "./cluster/internal/consensus/election"},
	{path: "./cluster/internal/members/former"},
	{path: "./cluster/internal/writes/forward"},
	{path: "./cluster/internal/members/generation"},
	{path: "./cluster/internal/consensus/logtail"},
	{path: "./cluster/internal/members/membership"},
	{path: "./cluster/internal/consensus/outbound"},
	{path: "./cluster/internal/consensus/readindex"},
	{path: "./cluster/internal/members/rollback"},
	{path: "./cluster/internal/members/roster"},
	{path: "./cluster/internal/consensus/rpcfilter"},
	{path: "./cluster/internal/consensus/transfer", only: transferDecisions},
	{path: "./cluster/internal/consensus/vouch"},
	{path: "./cluster/storage", only: "log_obsolete.go lastGapEnd", tests: obsoleteLogTests},
	{path: "./fsm/internal/entries/links", only: linkDecisions, testPaths: "./fsm/internal/entries/links ./fsm", tests: linkTests},
	{path: "./fsm/internal/bulk/slotdata", testPaths: "./fsm/internal/bulk/slotdata ./fsm", tests: moveTests},
	{path: "./internal/middle/archive", only: "tidy.go", tests: "^Test(Tidy|Retention)"},
	{path: "./internal/base/contract/cachekeys", only: "rule.go"},
	{path: "./internal/base/contract/keptsettings"},
	{path: "./internal/base/netio/mux", only: muxDecisions},
	{path: "./internal/middle/leadership"},
	{path: "./internal/app/node/join"},
	{path: "./internal/app/node/life", tests: lifeTests},
	{path: "./internal/app/proxy/atlas", only: atlasDecisions},
	{
		path: "./internal/app/proxy/relay", only: relayDecisions,
		testPaths: "./internal/app/proxy/relay ./internal/app/proxy/route",
	},
	{path: "./internal/app/proxy/route", only: routeDecisions},
}

// lifeTests leaves out the test of all facts, which would take seconds for each survivor. The slips use that test.
const lifeTests = "^Test(Hear|Remember|ARecovery|Verdicts|Begins|ADR|EachState)"

// compactionDecisions leaves out when a snapshot is due and how much log is kept, which cost only time or space.
const compactionDecisions = "applied.go compactor.go rewrite.go"

// transferDecisions leaves out the wording of failures, the survey before a choice, and the grace period for clients.
const transferDecisions = `stuck.go target.go Coordinator.obstacle position.shortfall
	Coordinator.lastingObstacle Coordinator.passingObstacle
	Coordinator.Transfer Coordinator.run Coordinator.resume Coordinator.tryTargets Coordinator.send
	Coordinator.transferOnce Coordinator.ResignAsWitness Coordinator.HandOver`

// obsoleteLogTests selects the tests of what a start deletes from the log.
const obsoleteLogTests = "^Test(ObsoleteLog|EntriesFromBefore|TrailingEntries|Truncate)"

// linkDecisions leaves out the statistics, and the methods that pass a reply on to its client.
const linkDecisions = "classes.go commands.go replies.go snapshot.go step.go table.go " +
	"recorder.fits recorder.record recorder.end recorder.EndCall recorder.endElement replay"

// linkTests selects the tests of links among the many of package fsm.
const linkTests = "^Test.*(Link|KeptReplies|Settle|KeepsIts(Step|Position)|LaterBatch|PopWhoseSlot)"

// muxDecisions is what decides which bytes a stream gets, and what it learns of their delivery and of its end. It
// leaves out the size of windows, turns, batching, deadlines, and when a socket is read, written or closed.
const muxDecisions = `frame.go Conn.Open Conn.end Conn.heartbeat Conn.takeQueued
	Conn.apply Conn.applyOpen Stream.apply Stream.notify Stream.OnReadable Stream.OnHangUp Stream.Presence
	Stream.Delivered Stream.CloseWrite Stream.Close Stream.ReadNow Stream.take Stream.WritevNow Stream.put`

// atlasDecisions is what decides who owns a slot, and which shards are removed. It leaves out the search for addresses
// and the choice of the home shard.
const atlasDecisions = `layout.go Atlas.shardNamed Atlas.followed Atlas.review Atlas.collectViews Atlas.forgetView
	Atlas.newTable Atlas.publish Atlas.forgetUnlisted`

// moveTests selects the tests of moves, except those of package fsm that would take seconds for each survivor.
const moveTests = "^Test(Move(Carries|Expires|Follows|Is|Keeps|Leaves|Revives|Served|Spreads)|" +
	"SlotExportFails|ImportBatch|Journal)"

// relayDecisions is what decides whether a write is numbered, sent again, settled, given up or cancelled. The rest of
// package relay parses, keeps a connection's state, and chooses when to wait or to close.
const relayDecisions = `errors.go cancellations.go plan.go
	Session.prepareBatch Session.countRoundTrip Session.transmit Session.findLink Session.takeLink Session.releaseLink
	Session.answer Session.countReply Session.endsUnit Session.cutShort Session.refuse
	Session.fail Session.takeSettlement Session.giveUp Session.dropSubrequests Session.abandonBatch Session.orderCancellation
	Session.repeatable pipeline.noteInput pipeline.mayHaveWritten state.doomed state.noteRefusedWatch`

// routeDecisions is what chooses the shard of a command, sends it to several, splits it, and merges the replies. It
// leaves out subscriptions, INFO, the supply of scripts, the wording of refusals, and the upkeep of connections.
const routeDecisions = `everywhere.go fan_out.go merge.go scatter.go units.go
	Table.Equal Table.Has Table.ownerOf Table.named NewTable fanOutOf Router.refusalInTransaction
	steering.Steer Router.fanOutFor Router.nextRun Router.shardOfCall
	findTarget Router.shardFor Router.noteTransaction Router.transactionShard`

// targetAt returns the target of that path. Any other package is mutated as a whole, against its own tests.
func targetAt(path string) target {
	if i := slices.IndexFunc(targets, func(t target) bool { return t.path == path }); i >= 0 {
		return targets[i]
	}
	return target{path: path}
}

func (t target) covers(m *mutant) bool {
	function, _, _ := strings.Cut(m.name, ":")
	only := strings.Fields(t.only)
	return len(only) == 0 || slices.Contains(only, m.file) || slices.Contains(only, function)
}

// selection is the faults that one run of the command tries.
type selection struct {
	names *regexp.Regexp
	part  part
}

func (s selection) hasMutant(m *mutant) bool {
	return s.part.has(m.id) && (s.names.MatchString(m.file) || s.names.MatchString(m.name))
}

func (s selection) hasSlip(one slip) bool {
	return slices.ContainsFunc([]string{one.String(), one.dir, one.function, one.test}, s.names.MatchString)
}

// part is one of several equal shares of the work, counted from 1. It is a flag.Value.
type part struct{ number, of int }

func (p *part) has(i int) bool { return i%p.of == p.number-1 }

func (p *part) String() string { return fmt.Sprintf("%d/%d", p.number, p.of) }

func (p *part) Set(text string) error {
	if _, err := fmt.Sscanf(text, "%d/%d", &p.number, &p.of); err != nil || p.number < 1 || p.number > p.of {
		return errors.New("want a share such as 2/4")
	}
	return nil
}
