package config

import (
	"cmp"
	"maps"
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// A cluster can keep some settings in its log (ADR 93). Such a setting then has three values on a node:
//
//   - The kept value is the one that getters return.
//   - The own value is the one that Set changes and Rewrite saves. It returns when the cluster stops keeping settings.
//   - The configured value is the one that the file, the flags and config-dir have, as far as the node has read them.

// IsKeepable reports whether a cluster can keep a setting, which may be named in any case.
func IsKeepable(name string) bool {
	s, known := Lookup(name)
	return known && slices.Contains(keptsettings.Names, s.Name)
}

// Keep lets getters return the given values instead of the node's own, or ends that if they are nil. Keep runs no hook
// and never waits for Set or Rewrite, so the state machine may call it.
func (c *Config) Keep(values keptsettings.Values) {
	for _, name := range keptsettings.Names {
		s, cell := c.mustLookup(name)
		var kept *value
		if v, ok := values[name]; ok {
			kept, _ = s.parseSet(nil, v.Text) // Each value in the log has passed Split on a node of the cluster's level.
		}
		cell.keep(kept)
	}
}

// Own returns the node's own values of all settings that a cluster can keep.
func (c *Config) Own() keptsettings.Values {
	own := keptsettings.Values{}
	for _, name := range keptsettings.Names {
		own[name] = c.cells[byName[name].index].val.Load().export()
	}
	return own
}

func (v *value) export() keptsettings.Value {
	return keptsettings.Value{Text: cmp.Or(v.letters, v.text), Number: v.num}
}

// hiddenMax limits the overridden lines that a node reports.
const hiddenMax = 8

func (v *value) exportWithHidden() keptsettings.Value {
	out := v.export()
	for range hiddenMax {
		if v = v.hides; v == nil {
			break
		}
		out.Hidden += v.export().Text + "\n"
	}
	return out
}

// Configured returns the configured values of those settings for which the configuration has a line or a flag.
func (c *Config) Configured() keptsettings.Values {
	given := keptsettings.Values{}
	for _, name := range keptsettings.Names {
		if v := c.cells[byName[name].index].configured.Load(); v != nil {
			given[name] = v.exportWithHidden()
		}
	}
	return given
}

// AtNextStart returns Configured together with the defaults of the other settings.
func (c *Config) AtNextStart() keptsettings.Values {
	values := New().Own()
	maps.Copy(values, c.Configured())
	return values
}

// noteConfigured records the values that a loader has assigned.
func (c *Config) noteConfigured(l *loader) {
	for i, assigned := range l.seen {
		if assigned {
			c.cells[i].configured.Store(l.vals[i])
		}
	}
}

// noteRewritten records the values of a file that Rewrite has written, unless a flag or config-dir overrides them.
// The settings except were left as the file had them, perhaps with an edit that must wait for a start.
func (c *Config) noteRewritten(file *loader, except []string) {
	for i, assigned := range file.seen {
		was := c.cells[i].configured.Load()
		if was.overridesFile() || slices.Contains(except, table[i].Name) {
			file.seen[i] = false
		} else if !assigned && was != nil && was.origin == fromFile {
			c.cells[i].configured.Store(nil) // Somebody has deleted the line.
		}
	}
	c.noteConfigured(file)
}

// overridesFile reports whether a configured value, which may be nil, comes from a flag or from config-dir.
func (v *value) overridesFile() bool {
	return v != nil && (v.origin == fromFlag || v.origin == fromEnvironment)
}

// conflictAtStart returns the evictionConflict of a start whose file has the given values.
func (c *Config) conflictAtStart(inFile []*value) string {
	atStart := slices.Clone(inFile)
	for i := range c.cells {
		if configured := c.cells[i].configured.Load(); configured.overridesFile() {
			atStart[i] = configured
		}
	}
	return evictionConflict(atStart)
}

func (c *Config) keepsAny() bool {
	return c.cells[byName[keptsettings.Policy].index].kept.Load() != nil
}

// Split checks the arguments of CONFIG SET as Set does, and changes nothing. It returns the values that a cluster can
// keep, and the other pairs. Whether the former conflict depends on the cluster's values, and is not checked.
func (c *Config) Split(pairs [][2]string, local bool) (keptsettings.Values, [][2]string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	refs, after, err := c.parsePairs(pairs, local)
	if err != nil {
		return nil, nil, err
	}
	keepable, others := keptsettings.Values{}, [][2]string(nil)
	for i, r := range refs {
		if IsKeepable(r.name) {
			keepable[table[r.index].Name] = after[r.index].export()
		} else {
			others = append(others, pairs[i])
		}
	}
	return keepable, others, nil
}

// ConflictError returns the error of Set for the result of keptsettings.Values.Conflict.
func ConflictError(why string) error { return setError(keptsettings.EvictKeys, why, ErrConflict) }

// Pairs returns values as the arguments of Set, in the order of their names.
func Pairs(values keptsettings.Values) (pairs [][2]string) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		pairs = append(pairs, [2]string{name, values[name].Text})
	}
	return pairs
}

// ShowKept returns a value of a setting as one would write it in a file.
func ShowKept(name string, v keptsettings.Value) string { return cmp.Or(Argument(name, v), `""`) }

// Argument returns a value of a setting as one would give it to CONFIG SET.
func Argument(name string, v keptsettings.Value) string {
	if name == keptsettings.MaxMemory {
		return memoryText(v.Number)
	}
	return v.Text
}
