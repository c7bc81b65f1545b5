package shardadmin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// comparedSettings decide who gets in, what applications see, or what they are promised. Shards may well differ in what
// depends on their machines, such as maxmemory.
var comparedSettings = append([]string{
	"databases", "lose-acknowledged-writes", "read-consistency", "follower-read-consistency", "follower-writes",
	"raft-max-entry-bytes", "requirepass", "masterauth", "masterauth-alternate", "masteruser", "tls-auth-clients",
	"tls-auth-clients-user", "port", "tls-port", "standalone-port", "tls-standalone-port", "archive-url", "archive-recipient",
}, slices.DeleteFunc(slices.Clone(keptsettings.Names), func(name string) bool {
	return name == keptsettings.MaxMemory || name == "maxmemory-clients"
})...)

// Comparison says how the leaders of the shards differ. The status of each shard compares its own nodes.
type Comparison struct {
	Differences []finding.Finding
	// Unseen names what this user may not read.
	Unseen []string
}

// Compare holds each shard that answers against the most common one.
func Compare(ctx context.Context, a *clusterclient.Admin, st *slots.Status) (c Comparison) {
	if len(st.Shards) < 2 {
		return c
	}
	var ids []string
	profiles, errs := make([]*profile, len(st.Shards)), make([]error, len(st.Shards))
	var wg sync.WaitGroup
	for i, s := range st.Shards {
		ids = append(ids, s.Shard)
		if s.Error == "" {
			wg.Go(func() { profiles[i], errs[i] = readAllowed(ctx, a.ForShard(&s)) })
		}
	}
	wg.Wait()
	c.Differences = departures(ids, profiles)
	for i, err := range errs {
		if err == nil {
			continue
		}
		text := fmt.Sprintf("shard %s was not fully compared with the others: %v", Name(ids[i]), err)
		if profiles[i] != nil {
			c.Unseen = append(c.Unseen, text)
		} else {
			c.Differences = append(c.Differences, finding.Finding{Topic: finding.Settings, Text: text})
		}
	}
	return c
}

// readAllowed returns a part of the profile, and the refusal, if the user may not read all of it. Monitoring often has
// only the status.
func readAllowed(ctx context.Context, a *clusterclient.Admin) (*profile, error) {
	p, refusal := readProfile(ctx, a)
	if clusterclient.IsUnavailable(refusal) {
		p = &profile{settings: map[string]string{}}
	} else if refusal != nil {
		return nil, refusal
	}
	st, err := a.Status(ctx, a.Addr)
	if err == nil {
		p.addStatus(st)
	} else if !clusterclient.IsUnavailable(err) {
		return nil, err
	}
	return p, cmp.Or(refusal, p.settingsRefusal, err)
}

func (p *profile) addStatus(st *cluster.ClusterStatus) {
	leader, led := st.Leader()
	if !led {
		return
	}
	var authorities []string
	for _, c := range leader.Certificates {
		if c.Use == "ca" && !c.Obsolete {
			authorities = append(authorities, c.Subject+" until "+c.NotAfter.UTC().Format(time.RFC3339))
		}
	}
	slices.Sort(authorities)
	p.settings["tls-ca-cert-file"] = strings.Join(authorities, ", ")
	p.settings["archive-url"] = ""
	if st.Archive != nil {
		p.settings["archive-url"] = st.Archive.URL
	}
}

// departures describes how the profiles of some shards differ from the most common one. It ignores those that are nil.
func departures(ids []string, profiles []*profile) (all []finding.Finding) {
	usual := mostCommon(profiles)
	for i, p := range profiles {
		if p == nil {
			continue
		}
		for _, d := range p.differences(profiles[usual]) {
			d.Text = fmt.Sprintf("shard %s differs from shard %s: %s", Name(ids[i]), Name(ids[usual]), d.Text)
			all = append(all, d)
		}
	}
	return all
}

// mostCommon returns the index of the first profile that has the most equals. It ignores those that are nil.
func mostCommon(profiles []*profile) int {
	votes := make([]int, len(profiles))
	for _, p := range profiles {
		if p != nil {
			votes[slices.IndexFunc(profiles, func(q *profile) bool { return q != nil && len(p.differences(q)) == 0 })]++
		}
	}
	return slices.Index(votes, slices.Max(votes))
}

// differingSettings compares the settings that both sides have told. It reveals no secret.
func differingSettings(have, want map[string]string) (all []finding.Finding) {
	for _, name := range append(slices.Clip(comparedSettings), "tls-ca-cert-file") {
		has, hasTold := have[name]
		wants, wantTold := want[name]
		if !hasTold || !wantTold || canonical(name, has) == canonical(name, wants) {
			continue
		}
		d := finding.Finding{Topic: finding.Settings, Text: fmt.Sprintf("%s is %q instead of %q", name, has, wants)}
		if setting, _ := config.Lookup(name); setting.Sensitive {
			d.Text = "it has another " + name
		} else if config.IsKeepable(name) {
			d.Text += fmt.Sprintf(": run `%s`", config.SetCommand(name, wants))
		}
		if strings.HasPrefix(name, "archive-") {
			d.Topic = finding.Archive
		}
		all = append(all, d)
	}
	return all
}

// canonical writes values that mean the same in the same way, as the nodes of one shard do. Ports are equal if open.
func canonical(name, value string) string {
	if !strings.HasSuffix(name, "port") && name != "archive-retention" && name != "archive-recipient" {
		return value
	}
	c := config.New()
	if _, err := c.ParseReader(name, strings.NewReader(name+" "+value)); err != nil {
		return value
	}
	shared, _ := c.Shared()
	return shared[name]
}
