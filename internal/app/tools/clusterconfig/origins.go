package clusterconfig

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// Kept is a value that a shard keeps in its log.
type Kept struct {
	Shard string `json:"shard,omitempty"`
	Name  string `json:"name"`
	Value string `json:"value"`
	// Origin says where the value came from.
	Origin string `json:"origin"`
	// Ignored lists the nodes whose configuration has another value.
	Ignored []string `json:"ignored,omitempty"`

	// isUntouched is set for a default that no operator has chosen, and from which no configuration departs.
	isUntouched bool
}

// String describes the value in one line.
func (k Kept) String() string {
	text := fmt.Sprintf("%s %s: %s", k.Name, k.Value, k.Origin)
	if k.Shard != "" {
		text = fmt.Sprintf("shard %.8s: %s", k.Shard, text)
	}
	if len(k.Ignored) > 0 {
		text += "; the configuration has " + strings.Join(k.Ignored, ", ")
	}
	return text
}

// addKept adds those of the named settings that a shard keeps, and the edits that wait there.
func (r *Report) addKept(shard []node, view *keptsettings.View, names []string) {
	for _, name := range names {
		if _, kept := view.State.Kept(name); kept {
			r.Kept = append(r.Kept, describeKept(shard, view, name))
		} else if takes(view, name) && !slices.Contains(r.Unagreed, name) {
			r.Unagreed = append(r.Unagreed, name)
		}
	}
	r.Waiting = append(r.Waiting, view.Waiting...)
}

func describeKept(shard []node, view *keptsettings.View, name string) Kept {
	value, origin := view.State.Values[name], view.State.Origins[name]
	k := Kept{Shard: shard[0].shard, Name: name, Value: showKept(name, value), Origin: describe(origin)}
	for _, n := range shard {
		report := view.State.Reports[n.member.Instance]
		given := report.Configured(name)
		switch {
		case given.Default, given.Same(value), isPassword(name) && report.Replica: // A replica's own password is in effect.
		case isPassword(name):
			k.Ignored = append(k.Ignored, "another password on "+n.member.ID)
		default:
			k.Ignored = append(k.Ignored, showKept(name, given)+" on "+n.member.ID)
		}
	}
	slices.Sort(k.Ignored)
	if name == keptsettings.Events && view.PortEvents != nil {
		k.Origin = fmt.Sprintf("set at the standalone port or through the proxy, in place of %s (%s)", k.Value, k.Origin)
		k.Value = showKept(name, keptsettings.Value{Text: *view.PortEvents})
		return k
	}
	isChosen := origin.Op == keptsettings.OpSet || origin.Op == keptsettings.OpEdit
	k.isUntouched = !isChosen && len(k.Ignored) == 0 && value.Same(config.New().Own()[name])
	return k
}

// showKept hides the hash of a password, from which a weak one can be guessed.
func showKept(name string, value keptsettings.Value) string {
	if isPassword(name) && value.Text != "" {
		return "(hidden)"
	}
	return config.ShowKept(name, value)
}

func describe(o keptsettings.Origin) string {
	at := time.UnixMilli(o.TimeMillis).UTC().Format(time.RFC3339)
	switch o.Op {
	case keptsettings.OpFound:
		return fmt.Sprintf("from the configuration of %s, which created the cluster at %s", o.By, at)
	case keptsettings.OpKeep:
		return fmt.Sprintf("the nodes' own value when the user %q chose to keep it at %s", o.By, at)
	case keptsettings.OpSet:
		return fmt.Sprintf("from CONFIG SET by the user %q at %s", o.By, at)
	case keptsettings.OpEdit:
		return fmt.Sprintf("from an edit on %s, in effect since %s", o.By, at)
	case keptsettings.OpAgree:
		return "the value on which all nodes agreed at " + at
	case keptsettings.OpCopy:
		return fmt.Sprintf("copied from shard %.8s at %s", o.By, at)
	}
	return fmt.Sprintf("from %q at %s", o.By, at)
}
