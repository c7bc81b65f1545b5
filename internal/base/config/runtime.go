package config

import (
	"errors"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/text/glob"
)

// Hook applies a change of one setting. It gets both values as CONFIG GET prints them, and the getters already return
// the new one. They are equal only for a change of notify-keyspace-events that CONFIG GET does not show.
//
// An error rejects the change and becomes part of the reply, and the hook must then have changed nothing. If a later
// hook fails, this one is called again with the values swapped. Hooks run one at a time and may call only getters.
type Hook func(from, to string) error

// OnChange registers a hook for a setting or alias, and makes a WhenHooked setting mutable. Hooks run in registration
// order. It panics if the setting is unknown or immutable.
func (c *Config) OnChange(name string, hook Hook) {
	r, ok := byName[name]
	if !ok || table[r.index].Change >= OnRestart {
		panic("config: no changeable setting is named " + name)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hooks[r.index] = append(c.hooks[r.index], hook)
}

// Get implements CONFIG GET and returns each matching name once, with its value. Matching ignores case. A plain name is
// echoed as written, and a pattern returns names and aliases in alphabetical order.
func (c *Config) Get(patterns ...string) [][2]string {
	var out [][2]string
	seen := make(map[string]bool)
	add := func(r ref, shown string) {
		if !seen[r.name] {
			seen[r.name] = true
			out = append(out, [2]string{shown, c.String(table[r.index].Name)})
		}
	}
	for _, p := range patterns {
		if !glob.HasMeta(p) {
			if r, ok := find(p); ok {
				add(r, p)
			}
			continue
		}
		for _, r := range names {
			if !table[r.index].Hidden && glob.Match(p, r.name, true) {
				add(r, r.name)
			}
		}
	}
	return out
}

// Set implements CONFIG SET. It applies either all pairs or none, and then returns a SetError whose text is the reply.
// The local flag tells whether the client is on this machine, which matters for protected settings.
func (c *Config) Set(pairs [][2]string, local bool) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.values()
	refs, after, err := c.parsePairs(before, pairs, local)
	if err != nil {
		return err
	}
	if why := evictionConflict(after); why != "" {
		return ConflictError(why)
	}
	c.commit(after)
	return c.runHooks(refs, before, after)
}

// parsePairs returns the settings that the pairs name, and all values as they would be afterwards. The caller holds mu.
func (c *Config) parsePairs(before []*value, pairs [][2]string, local bool) (refs []ref, after []*value, err error) {
	if refs, err = c.checkNames(pairs, local); err != nil {
		return nil, nil, err
	}
	after = slices.Clone(before)
	for i, p := range pairs {
		index := refs[i].index
		if !c.isMutable(index) {
			continue // The value is unchanged, or the name check would have failed.
		}
		v, err := table[index].parseSet(after[index], p[1])
		if err != nil {
			return nil, nil, setError(refs[i].name, err.Error(), ErrInvalidValue)
		}
		v.succeed(before[index])
		after[index] = v
	}
	if !c.standIn && locksOutPeers(before, after) {
		return nil, nil, setError("masterauth", "can't set immutable config, unless one secret replaces another and "+
			alternateSecret+" has either; for a first secret, edit the files and restart the nodes", ErrImmutable)
	}
	return refs, after, nil
}

// locksOutPeers reports whether a change of masterauth leaves no secret in common with a node that has not made it.
func locksOutPeers(before, after []*value) bool {
	secret, alternate := byName["masterauth"].index, byName[alternateSecret].index
	was, is := before[secret].text, after[secret].text
	overlaps := after[alternate].text == was || before[alternate].text == is
	return was != is && (was == "" || is == "" || !overlaps)
}

// checkNames checks the names. Like Redis, it reports the first bad name before parsing any value, and does not treat
// two aliases of one setting as duplicates.
func (c *Config) checkNames(pairs [][2]string, local bool) ([]ref, error) {
	refs := make([]ref, 0, len(pairs))
	seen := make(map[string]bool, len(pairs))
	for _, p := range pairs {
		r, ok := find(p[0])
		if !ok {
			return nil, &SetError{
				Text: "ERR Unknown option or number of arguments for CONFIG SET - '" + shorten(p[0]) + "'",
				Err:  ErrUnknown,
			}
		}
		s := table[r.index]
		switch {
		case s.Protected && !c.protectedAllowed(local):
			return nil, setError(r.name, "can't set protected config", ErrProtected)
		case !c.isMutable(r.index) && (s.Change == Never || !c.hasValue(r.index, p[1])):
			return nil, setError(r.name, "can't set immutable config", ErrImmutable)
		case seen[r.name]:
			return nil, setError(r.name, "duplicate parameter", ErrDuplicate)
		}
		seen[r.name] = true
		refs = append(refs, r)
	}
	return refs, nil
}

// isMutable reports whether a setting can be changed at run time.
func (c *Config) isMutable(index int) bool {
	switch table[index].Change {
	case Always:
		return true
	case WhenHooked:
		return len(c.hooks[index]) > 0
	}
	return false
}

// hasValue reports whether text parses to the setting's current value.
func (c *Config) hasValue(index int, text string) bool {
	s := table[index]
	v, err := s.parseSet(c.cells[index].val.Load(), text)
	return err == nil && v.text == c.String(s.Name)
}

func (c *Config) protectedAllowed(local bool) bool {
	switch c.String("enable-protected-configs") {
	case "yes":
		return true
	case "local":
		return local
	}
	return false
}

// runHooks runs the hooks of the changed settings in argument order, and rolls everything back if one fails.
func (c *Config) runHooks(refs []ref, before, after []*value) error {
	var undo []func() error
	done := make(map[int]bool, len(refs))
	for _, r := range refs {
		was, is := before[r.index].text, after[r.index].text
		if done[r.index] || was == is && before[r.index].letters == after[r.index].letters {
			continue
		}
		done[r.index] = true
		for _, hook := range c.hooks[r.index] {
			if err := hook(was, is); err != nil {
				c.commit(before)
				return setError(r.name, err.Error(), errors.Join(ErrApply, err, rollBack(undo)))
			}
			undo = append(undo, func() error { return hook(is, was) })
		}
	}
	return nil
}

func rollBack(undo []func() error) error {
	var errs []error
	for _, f := range slices.Backward(undo) {
		errs = append(errs, f())
	}
	return errors.Join(errs...)
}

func setError(name, why string, kind error) error {
	why = strings.NewReplacer("\r", " ", "\n", " ").Replace(why)
	return &SetError{
		Text: "ERR CONFIG SET failed (possibly related to argument '" + name + "') - " + why,
		Err:  kind,
	}
}
