package configcmd

import (
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/resp/internal/features/events"
	"github.com/redoubtdb/redoubt/resp/internal/request/writes"
)

func isKeyspace(pair [2]string) bool { return strings.EqualFold(pair[0], events.KeyspaceSetting) }

// resetsKeyspace reports whether a pair drops the cluster's value. Every port takes it, because the standalone port may
// have been closed since the value was set.
func resetsKeyspace(pair [2]string) bool {
	return isKeyspace(pair) && strings.EqualFold(pair[1], command.OwnKeyspaceEvents)
}

// checkFieldEvents refuses letters that the last release lacks, since a member of it would publish other events.
func (e Env) checkFieldEvents(pairs [][2]string) (errText string) {
	asks := func(pair [2]string) bool {
		return (isKeyspace(pair) || strings.EqualFold(pair[0], config.ClusterEventsName)) &&
			!strings.EqualFold(pair[1], command.OwnKeyspaceEvents) && strings.ContainsAny(pair[1], config.FieldEventLetters)
	}
	if slices.ContainsFunc(pairs, asks) && e.Backend.Level() < uint32(release.LevelFieldEvents) {
		return "ERR the letters " + config.FieldEventLetters + " of " + events.KeyspaceSetting + " are available once " +
			"all nodes are upgraded and the upgrade is final"
	}
	return ""
}

// clusterPair returns the position of the pair that is meant for the whole cluster, or -1. If there are two, Config.Set
// is to refuse them.
func (e Env) clusterPair(pairs [][2]string) int {
	i := slices.IndexFunc(pairs, isKeyspace)
	if i < 0 || slices.ContainsFunc(pairs[i+1:], isKeyspace) {
		return -1
	}
	if e.Session.Standalone() || resetsKeyspace(pairs[i]) {
		return i
	}
	return -1
}

// setWithCluster sets the pair at position i for the cluster and the others for this node. If the first fails, the
// others get their former values back.
func (e Env) setWithCluster(pairs [][2]string, i int) (errText string) {
	letters := command.OwnKeyspaceEvents
	if !resetsKeyspace(pairs[i]) {
		parsed, err := parseKeyspace(pairs[i][1])
		if err != nil {
			return errorText(err)
		}
		letters = parsed.EventLetters()
	}
	own := slices.Delete(slices.Clone(pairs), i, i+1)
	var former [][2]string
	for _, p := range own {
		former = append(former, e.Config.Get(p[0])...)
	}
	if errText = e.setOwn(own); errText != "" {
		return errText
	}
	if errText = e.propose(letters); errText != "" {
		e.setOwn(former)
		return errText
	}
	e.Log.Info("setting changed for the cluster", "name", events.KeyspaceSetting, "value", letters,
		"client", e.Session.Addr)
	return ""
}

// propose logs the cluster's value like a write of the client, and waits until this node has applied it.
func (e Env) propose(letters string) (errText string) {
	p := command.NewProposal(command.Discard)
	p.AddCall(0, [][]byte{[]byte(command.CallKeyspaceEvents), []byte(letters)})
	e.Client.Propose(p)
	<-p.Done
	if p.Outcome != command.Applied {
		return e.Client.Failure(writes.OutcomeText(p.Outcome, p.Err))
	}
	return ""
}

// parseKeyspace returns default settings with the given letters.
func parseKeyspace(letters string) (*config.Config, error) {
	parsed := config.New()
	return parsed, parsed.Set([][2]string{{events.KeyspaceSetting, letters}}, false)
}

// KeyspaceInEffect returns the value of notify-keyspace-events that the node acts on, as CONFIG GET prints it.
func KeyspaceInEffect(k *events.Keyspace, own *config.Config) string {
	if letters, ok := k.OfCluster(); ok {
		if parsed, err := parseKeyspace(letters); err == nil {
			return parsed.String(events.KeyspaceSetting)
		}
		return letters // A later release knows more letters.
	}
	return own.String(events.KeyspaceSetting)
}

// adoptKeyspace makes the cluster's value the node's own too, so that CONFIG REWRITE saves the one in use.
func (e Env) adoptKeyspace() error {
	e.Users.CatchUp(e.Session)
	letters, ok := e.Keyspace.OfCluster()
	if !ok {
		return nil
	}
	return e.Config.Set([][2]string{{events.KeyspaceSetting, letters}}, false)
}
