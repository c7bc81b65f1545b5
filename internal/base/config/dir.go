package config

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/contract/cachekeys"
	"github.com/redoubtdb/redoubt/internal/base/text/textfile"
)

// The directory that config-dir names has one file for each setting, with the setting's name and its value as content.
// Kubernetes, Docker and systemd hand out secrets in that form.

// readDir returns the values in a directory by file name. It does not open what editors and tools have left there.
func readDir(dir string) (map[string]string, error) {
	if dir == "" {
		return nil, nil
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("config-dir: %w", err)
	}
	files := make(map[string]string)
	for _, e := range entries {
		if isLitter(dir, e.Name()) {
			continue
		}
		data, err := readFile(filepath.Join(dir, e.Name()))
		if err != nil {
			return nil, fmt.Errorf("config-dir: %w", err)
		}
		files[e.Name()] = textfile.Value(data)
	}
	return files, nil
}

// assignFile sets the setting of one file. A secret keeps its final line break, since clients read the same source.
func (l *loader) assignFile(name, content string) (ref, error) {
	r, ok := find(name)
	if !ok && l.review != nil {
		l.review.AddDoubt("config-dir: this version has no setting with the name of the file %q", name)
		return r, nil
	}
	if !ok {
		return r, fmt.Errorf("config-dir: %w: no setting has the name of the file %q: rename or remove it", ErrUnknown, name)
	}
	s := table[r.index]
	if !s.Sensitive {
		content = strings.TrimSpace(content)
	}
	l.origin = fromEnvironment
	if err := l.assign(r, []string{content}); err != nil {
		if l.review != nil {
			l.reviewValue("config-dir", s, err)
			return r, nil
		}
		return r, fmt.Errorf("config-dir: %w: %s", ErrInvalidValue, s.explain(s.Name, []string{content}, err))
	}
	return r, nil
}

// applyDir loads all files of config-dir, and returns their contents.
func (l *loader) applyDir() (map[string]string, error) {
	files, err := readDir(l.vals[byName["config-dir"].index].text)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if _, err := l.assignFile(name, files[name]); err != nil {
			return nil, err
		}
	}
	return files, err
}

// ReloadDir applies the files of config-dir that have changed since they were last read, and returns the names of their
// settings. A change that cannot be applied is reported once, unless it only conflicts with another file, which may
// change next. A file that is deleted leaves its setting as it is.
func (c *Config) ReloadDir() (applied []string, err error) {
	files, err := readDir(c.String("config-dir"))
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	var errs []error
	for _, name := range reloadOrder(files) {
		if old, known := c.dirFiles[name]; known && old == files[name] {
			continue
		}
		if err := c.reloadFile(name, files[name]); err != nil {
			errs = append(errs, err)
			if errors.Is(err, ErrConflict) {
				delete(files, name)
			}
		} else {
			applied = append(applied, name)
		}
	}
	c.dirFiles = files
	return applied, errors.Join(errs...)
}

// reloadOrder names a cache last, because the same change may bring the policy that it needs.
func reloadOrder(files map[string]string) []string {
	names := slices.Sorted(maps.Keys(files))
	if strings.TrimSpace(files[cachekeys.Setting]) == "" {
		return names
	}
	names = slices.DeleteFunc(names, func(name string) bool { return name == cachekeys.Setting })
	return append(names, cachekeys.Setting)
}

func (c *Config) reloadFile(name, content string) error {
	before, l := c.values(), c.newLoader(c.values())
	r, err := l.assignFile(name, content)
	if err != nil {
		return err
	}
	switch s := table[r.index]; {
	case s.Name == alternateSecret: // Emptying it ends a rotation, and lets nobody in.
	case s.Sensitive && content == "": // A file is empty for a moment while it is overwritten.
		return fmt.Errorf("config-dir: %w: %s is empty, and only a restart turns a secret off", ErrInvalidValue, name)
	case !c.isMutable(r.index):
		return fmt.Errorf("config-dir: %w: %s changes at the next start", ErrImmutable, name)
	}
	if why := evictionConflict(l.vals); why != "" {
		return fmt.Errorf("config-dir: %w: %s", ErrConflict, why)
	}
	below := c.cells[r.index].configured.Load() // The value in use may come from CONFIG SET, or from the former file.
	if below != nil && below.origin == fromEnvironment {
		below = below.hides
	}
	l.vals[r.index].hides = below
	c.commit(l.vals)
	c.noteConfigured(l)
	return c.runHooks([]ref{r}, before, l.vals)
}
