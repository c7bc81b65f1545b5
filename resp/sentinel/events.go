package sentinel

import (
	"fmt"
	"strconv"

	"github.com/redoubtdb/redoubt/resp/internal/replication/topology"
)

// SwitchMaster is the event of a new leader.
const SwitchMaster = "+switch-master"

// Events returns the events between two views, each a channel and a message. before may be nil.
func Events(name string, before, now *topology.View) (events [][2]string) {
	if before == nil || before.Master == nil || now.Master == nil {
		return nil
	}
	emit := func(channel, format string, args ...any) {
		events = append(events, [2]string{channel, fmt.Sprintf(format, args...)})
	}
	old, master := before.Master, now.Master
	at := " @ " + name + " " + hostAndPort(master)
	replica := func(n *topology.Node) string { return "slave " + n.Addr() + " " + hostAndPort(n) + at }
	switched := old.Addr() != master.Addr()
	if switched {
		emit(SwitchMaster, "%s %s %s", name, hostAndPort(old), hostAndPort(master))
	} else {
		changed := func(event string, was, is bool, more string) {
			if was != is {
				emit(sign(is)+event, "master %s %s%s", name, hostAndPort(master), more)
			}
		}
		quorum := ""
		if now.ObjectivelyDown() {
			quorum = fmt.Sprintf(" #quorum %d/%d", now.Quorum(), now.Quorum())
		}
		changed("sdown", before.SubjectivelyDown(), now.SubjectivelyDown(), "")
		changed("odown", before.ObjectivelyDown(), now.ObjectivelyDown(), quorum)
	}
	for _, n := range now.Replicas() {
		was := before.Find(n.ID)
		if switched || was == nil {
			emit("+slave", "%s", replica(n))
		}
		if was == nil {
			emit("+sentinel", "sentinel %s %s%s", n.ID, hostAndPort(n), at)
			continue
		}
		wasUp := was.Up || switched // After a switch, Sentinel reports every replica as new.
		if wasUp != n.Up {
			emit(sign(!n.Up)+"sdown", "%s", replica(n))
		}
		if n.Offset < was.Offset && !n.Myself { // The applied index only goes back after a restart.
			emit("+reboot", "%s", replica(n))
		}
	}
	return events
}

func sign(on bool) string {
	if on {
		return "+"
	}
	return "-"
}

// hostAndPort formats an address for an event.
func hostAndPort(n *topology.Node) string { return n.Host + " " + strconv.Itoa(n.Port) }
