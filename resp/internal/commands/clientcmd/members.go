package clientcmd

import (
	"errors"
	"slices"

	"github.com/redoubtdb/redoubt/resp/internal/replication/members"
)

// shownID returns the id by which the caller knows the client that has the given one. At the standalone port that is
// the cluster id, also of a client of another port.
func (e Env) shownID(id int64) int64 {
	if id > 0 && e.Session.Standalone() {
		return e.IDs.ClusterID(id)
	}
	return id
}

// find returns the client of this node that the caller knows by id.
func (e Env) find(id int64) (Client, bool) {
	if !e.Session.Standalone() {
		return e.Clients.Find(id)
	}
	serial := e.IDs.Serial(id)
	if serial == 0 {
		return Client{}, false
	}
	if o, ok := e.Clients.Find(id); ok {
		return o, true
	}
	return e.Clients.Find(serial)
}

// askOthers asks the other members, unless the ids show that only clients of this node are meant.
func (e Env) askOthers(ids []int64, q members.Question) []members.Row {
	if !e.Session.Standalone() {
		return nil
	}
	elsewhere := func(id int64) bool { return e.IDs.Serial(id) == 0 }
	if ids != nil && !slices.ContainsFunc(ids, elsewhere) {
		return nil
	}
	return e.Members.Ask(e.Session, q)
}

// Answer answers the topics of package members that concern clients. The Session of e stands for the caller at the
// other node, and is of the standalone port.
func (e Env) Answer(q members.Question) ([]members.Row, error) {
	if q.Topic == members.UnblockClient {
		id, how, errText := parseUnblock(q.Args)
		if errText != "" {
			return nil, errors.New(errText)
		}
		return []members.Row{{Count: e.unblockHere(id, how)}}, nil
	}
	kill := q.Topic == members.KillClients
	f, errText := e.parseFilter(q.Args, kill)
	switch {
	case errText != "":
		return nil, errors.New(errText)
	case kill:
		return []members.Row{{Count: e.killHere(f)}}, nil
	}
	return e.listHere(f, q.Modern), nil
}
