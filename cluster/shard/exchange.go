package shard

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/slots"
)

// exchangeMessage is what two leaders tell each other in an exchange.
type exchangeMessage struct {
	// Report is nil if the log does not know that its cluster is a shard, or if it is withheld (see far_site.go).
	Report *slots.Report    `json:"report,omitempty"`
	Info   *slots.ShardInfo `json:"page,omitempty"`
	// Error says why the responder could not observe the request's report, or why Report is withheld. A report that
	// comes with it is still valid.
	Error string `json:"error,omitempty"`
}

// exchangeMessage returns what this leader tells a shard now.
func (m *Manager) exchangeMessage(to string) exchangeMessage {
	s := m.machine.Slots()
	if s == nil {
		if former := m.machine.FormerSlots(); former != nil { // It tells a shard that returns of its removal.
			return exchangeMessage{Report: &former.Report}
		}
		return exchangeMessage{}
	}
	if m.withholdsReport(s, to) {
		return exchangeMessage{Info: m.refreshInfo(), Error: errAwaitsFarSite.Error()}
	}
	// The ShardInfo is at least as new as the report, so a shard never acts on a report that its routing table
	// contradicts.
	return exchangeMessage{Report: &s.Report, Info: m.refreshInfo()}
}

// exchange has this leader and that of another shard observe each other's reports now. It returns the other's report,
// which is at least as new as the call.
func (m *Manager) exchange(ctx context.Context, shard string) (*slots.Report, error) {
	// If the leader is silent, the link finds its successor sooner than this call would.
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	var theirs exchangeMessage
	ours := m.exchangeMessage(shard)
	if err := m.ask(ctx, shardRequest{shard, methodExchange, ours, &theirs}); err != nil {
		return nil, err
	}
	if err := m.observe(theirs); err != nil {
		return nil, transient{err}
	}
	if theirs.Error != "" || theirs.Report == nil {
		return nil, transient{fmt.Errorf("shard %s: %s", shard, cmp.Or(theirs.Error, slots.ErrNotSharded.Error()))}
	}
	if ours.Error != "" { // The exchange must be repeated with the report.
		return nil, transient{errAwaitsFarSite}
	}
	return theirs.Report, nil
}

func (m *Manager) handleExchange(_ context.Context, req request[exchangeMessage]) (exchangeMessage, error) {
	err := m.observe(req.Body)
	ours := m.exchangeMessage(req.from)
	if err != nil {
		ours.Error = err.Error()
	}
	return ours, nil
}

// observe logs what follows from another shard's message, if anything does.
func (m *Manager) observe(st exchangeMessage) error {
	r := st.Report
	if r == nil {
		return nil
	}
	if err := m.checkSuccession(r.Shard, r.Incarnation, r.Recovery); err != nil {
		return err
	}
	us, listed := r.Peers[m.node.ShardID()]
	if m.machine.FormerSlots() != nil {
		defer func() { // The report counts only if it has made the cluster a shard again.
			if m.machine.Slots() != nil {
				m.dir.learn(r.Cluster, st.Info)
			}
		}()
	} else if listed || m.machine.Slots() != nil {
		m.dir.learn(r.Cluster, st.Info)
	}
	if us.Removed && !m.removalRecorded.Swap(true) {
		m.dir.notify()
	}
	if err := m.node.ApplySlots(slots.Step{Op: slots.OpObserve, Report: r}, nil); !errors.Is(err, slots.ErrRemoved) {
		return err
	}
	return nil
}
