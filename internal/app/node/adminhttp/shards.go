package adminhttp

import (
	"net/http"
	"sync"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/shard"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/text/userdata"
	"github.com/redoubtdb/redoubt/internal/middle/archive/upload"
)

// shardsView is the status of all shards.
type shardsView struct {
	slots.Status
	// Health has each other shard whose leader has told of its members, by its id.
	Health map[string]shardHealth `json:"health"`
}

// shardHealth is the part of a cluster.ClusterStatus by which the page judges a shard, under the same names.
type shardHealth struct {
	Problems []string       `json:"problems,omitempty"`
	Members  []memberHealth `json:"members"`
	Archive  *upload.Status `json:"archive,omitempty"`
}

type memberHealth struct {
	ID        string             `json:"id"`
	State     string             `json:"state"`
	Problems  []string           `json:"problems,omitempty"`
	Diverged  []string           `json:"differs,omitempty"`
	Endpoints *cluster.Endpoints `json:"endpoints,omitempty"`
}

// shards serves the status of all shards to those who may run REDOUBT STATUS. Requiring REDOUBT SHARDS would force
// operators to let every viewer move slots.
func (s *Server) shards(w http.ResponseWriter, r *http.Request, conn *respclient.Conn) {
	if _, err := do(conn, "REDOUBT", "STATUS"); err != nil {
		writeError(w, err)
		return
	}
	var others []shard.Members
	var asking sync.WaitGroup
	asking.Go(func() { others = s.o.OtherShards(r.Context()) })
	view := shardsView{Status: s.o.Shards(r.Context()), Health: map[string]shardHealth{}}
	asking.Wait()

	visible := s.visibilityOf(r)
	for i := range view.Shards {
		view.Shards[i].WriteRefusal = visible.showText(view.Shards[i].WriteRefusal)
	}
	for _, other := range others {
		if other.Told {
			view.Health[other.Shard] = healthOf(other.Status, visible)
		}
	}
	writeJSON(w, view)
}

func healthOf(st cluster.ClusterStatus, visible visibility) shardHealth {
	show := func(texts []string) (shown []string) {
		for _, text := range texts {
			shown = append(shown, visible.showText(text))
		}
		return shown
	}
	h := shardHealth{Problems: show(st.Problems), Archive: st.Archive}
	for _, m := range st.Members {
		h.Members = append(h.Members, memberHealth{m.ID, m.State, show(m.Problems), m.Diverged, m.Endpoints})
	}
	return h
}

// showText returns a problem without the keys that it may name, unless the user may read all keys.
func (v visibility) showText(text string) string {
	if v.showsAll() {
		return text
	}
	return userdata.Hide(text)
}
