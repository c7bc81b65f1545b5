package checklist

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/app/tools/shardadmin"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// survey is all that the items are judged by.
type survey struct {
	// unhealthy is why the plain check has failed, or nil.
	unhealthy error
	// siteWarnings describe what the shards would lose with a site.
	siteWarnings  []string
	shardFindings []finding.Finding
	uncompared    []string
	shards        []*shard
}

// shard is one Raft cluster. Its name is empty if there is no other.
type shard struct {
	name string
	// status is nil if no node of the shard gave it.
	status  *cluster.ClusterStatus
	nodes   []*node
	listing listing
}

// node is what a member told. A part that it did not tell has an error instead.
type node struct {
	cluster.MemberStatus
	name           string
	info, settings map[string]string
	// defaultUser has the flags of that user, such as "on" and "nopass".
	defaultUser                   []string
	infoErr, settingsErr, userErr error

	review    config.Review
	reviewErr error
	// weakUsers can log in with a password that is easy to guess.
	weakUsers []string
}

// number returns a numeric field of INFO.
func (n *node) number(field string) int64 {
	v, _ := strconv.ParseInt(n.info[field], 10, 64) // A field that is missing counts as 0.
	return v
}

// servesPlainText reports whether clients can reach the data without TLS.
func (n *node) servesPlainText() bool {
	isOpen := func(port string) bool { return cmp.Or(n.settings[port], "0") != "0" }
	return n.settings["port"] != "0" || isOpen("standalone-port") || isOpen("http-api-port")
}

// nodesAtOnceMax limits the connections of a survey.
const nodesAtOnceMax = 16

var errSilent = errors.New("it does not answer")

func takeSurvey(ctx context.Context, a *clusterclient.Admin, health clusteradmin.Check) (*survey, error) {
	o, unhealthy := health.Run(ctx, a)
	if o.ClusterStatus == nil {
		return nil, unhealthy
	}
	if len(o.Members) == 0 {
		return nil, clusterclient.OutsideError(a.Addr, o.ClusterStatus)
	}
	o.Inspect(ctx, a)
	s := &survey{unhealthy: unhealthy, shardFindings: o.ShardFindings, uncompared: o.Uncompared, siteWarnings: o.ShardWarnings}
	for _, each := range o.Shards {
		s.addShard(each.Shard, each.Status)
	}
	if len(o.Shards) == 0 {
		s.addShard("", o.ClusterStatus)
		if o.Sharded { // The node has refused to list the others, and no item may pass for them unseen.
			s.shards = append(s.shards, &shard{name: "the other shards"})
		}
	}
	var wg sync.WaitGroup
	turns := make(chan struct{}, nodesAtOnceMax)
	for _, each := range s.shards {
		for _, n := range each.nodes {
			turns <- struct{}{}
			wg.Go(func() {
				n.ask(ctx, a, each.status)
				<-turns
			})
		}
	}
	wg.Wait()
	return s, nil
}

func (s *survey) addShard(id string, st *cluster.ClusterStatus) {
	added := &shard{status: st}
	if id != "" {
		added.name = "shard " + shardadmin.Name(id)
	}
	if st != nil {
		for _, m := range st.Members {
			added.nodes = append(added.nodes, &node{MemberStatus: m, name: clusteradmin.NodeName(id, m.ID)})
		}
	}
	s.shards = append(s.shards, added)
}

func (n *node) ask(ctx context.Context, a *clusterclient.Admin, st *cluster.ClusterStatus) {
	if n.State == cluster.StateUnreachable {
		n.infoErr, n.settingsErr, n.userErr = errSilent, errSilent, errSilent
		return
	}
	if err := a.VerifyMember(ctx, st, n.MemberStatus); err != nil {
		n.infoErr, n.settingsErr, n.userErr = err, err, err
		return
	}
	var v respclient.Value
	n.info, n.infoErr = a.Info(ctx, n.RespAddr, "default")
	v, n.settingsErr = a.Inspect(ctx, n.RespAddr, slices.Concat([]string{"CONFIG", "GET"}, ownSettings, sharedSettings())...)
	n.settings = v.Fields()
	n.review, n.reviewErr = clusteradmin.AskReview(ctx, a, n.RespAddr)
	v, _ = a.Inspect(ctx, n.RespAddr, "ACL", "LIST") // The checklist does not require this permission.
	n.weakUsers = weakUsers(v.Strings())
	v, n.userErr = a.Inspect(ctx, n.RespAddr, "ACL", "GETUSER", "default")
	for pair := range slices.Chunk(v.Elems, 2) {
		if len(pair) == 2 && pair[0].Str == "flags" {
			n.defaultUser = pair[1].Strings()
		}
	}
}

// ownSettings are those that the items read, beside sharedSettings. CONFIG GET * would bring the passwords too.
var ownSettings = []string{
	"port", "tls-auth-clients", "node-allow-insecure", "http-port", "http-bind", "http-tls", "enable-debug-command",
	"standalone-port", "http-api-port", "read-consistency", "compare-interval", "bootstrap", "bootstrap-force",
	"follower-read-consistency", "replica-serve-stale-data",
}

// sharedSettings returns the settings that must be the same on all nodes of a shard, without the secret ones.
func sharedSettings() (names []string) {
	for _, section := range config.Sections {
		for _, s := range section.Settings {
			if s.ClusterWide && !s.Sensitive && s.NoEffect == "" {
				names = append(names, s.Name)
			}
		}
	}
	return names
}
