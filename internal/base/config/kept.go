package config

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// A cluster keeps some settings in its log (ADR 93). Such a setting has three values on a node:
//
//   - The kept value is the one that getters return.
//   - The own value is the one that Set changes and Rewrite saves. It is in effect until the cluster has a value.
//   - The configured value is the one that the file, the flags and config-dir have, as far as the node has read them.

// IsKeepable reports whether a cluster keeps a setting, which may be named in any case. That leaves out requirepass, of
// which the log has only a hash.
func IsKeepable(name string) bool {
	s, known := Lookup(name)
	return known && slices.Contains(keptsettings.Names, s.Name)
}

// Keep lets getters return the given values instead of the node's own. Keep runs no hook and never waits for Set or
// Rewrite, so the state machine may call it. RunKeptHooks must follow.
func (c *Config) Keep(values keptsettings.Values) {
	for _, name := range keptsettings.Names {
		s, cell := c.mustLookup(name)
		var kept *value
		if v, ok := values[name]; ok {
			kept, _ = s.parseSet(parsedDefaults[byName[name].index], v.Text) // Each value in the log has passed Split.
		}
		cell.keep(kept)
	}
	_, hasPassword := values[keptsettings.Password]
	c.keepsPassword.Store(hasPassword && !c.IsReplica())
}

// RunKeptHooks runs the hooks of the settings whose kept value has changed since the last call. Eviction needs none,
// because it follows the log itself.
func (c *Config) RunKeptHooks() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	var errs []error
	for _, name := range keptsettings.Names {
		index := byName[name].index
		cell := &c.cells[index]
		was, is := cmp.Or(cell.hooked, cell.val.Load()), cell.kept.Load()
		if is == nil || was.text == is.text || slices.Contains(keptsettings.Level18Names, name) {
			continue
		}
		cell.hooked = is
		for _, hook := range c.hooks[index] {
			errs = append(errs, hook(was.text, is.text))
		}
	}
	return errors.Join(errs...)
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

// Configured returns the configured values of all settings that a cluster keeps.
func (c *Config) Configured() keptsettings.Values {
	given := keptsettings.Values{}
	for _, name := range keptsettings.Names {
		given[name] = exportConfigured(byName[name].index, c.cells[byName[name].index].configured.Load())
	}
	return given
}

// exportConfigured takes nil or the default for a setting without a line.
func exportConfigured(index int, v *value) keptsettings.Value {
	if v != nil && v != parsedDefaults[index] {
		return v.exportWithHidden()
	}
	out := parsedDefaults[index].export()
	out.Default = true
	return out
}

// ConfiguredPassword returns the configured value of requirepass.
func (c *Config) ConfiguredPassword() string {
	if v := c.cells[byName[keptsettings.Password].index].configured.Load(); v != nil {
		return v.text
	}
	return ""
}

// IsReplica reports whether the node is set up as a replica of Redis would be.
func (c *Config) IsReplica() bool { return len(c.Words("replicaof")) > 0 }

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

func (c *Config) keepsEviction() bool {
	return c.cells[byName[keptsettings.Policy].index].kept.Load() != nil &&
		c.cells[byName[keptsettings.EvictKeys].index].kept.Load() != nil
}

// Split checks the arguments of CONFIG SET as Set does, and changes nothing. It returns the values that a cluster can
// keep, and the other pairs. Whether the former conflict depends on the cluster's values, and is not checked.
func (c *Config) Split(pairs [][2]string, local bool) (keptsettings.Values, [][2]string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	inEffect := c.values() // A value may change only a part of the present one.
	for i := range inEffect {
		inEffect[i] = c.cells[i].inEffect()
	}
	refs, after, err := c.parsePairs(inEffect, pairs, local)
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

// Refusal returns the error of Set for a value that cannot be applied.
func Refusal(name, why string) error { return setError(name, why, ErrApply) }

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
	if s, known := Lookup(name); known && s.Kind == Memory {
		return memoryText(v.Number)
	}
	return v.Text
}
