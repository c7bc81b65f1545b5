package config

import (
	"fmt"
	"io"
	"os"

	"github.com/redoubtdb/redoubt/internal/base/files/readonce"
)

// ParseMore loads r as if it continued what was loaded before, using name in errors.
func (c *Config) ParseMore(name string, r io.Reader) ([]Warning, error) {
	data, err := readLimited(name, r)
	if err != nil {
		return nil, err
	}
	return c.extend(func(l *loader) {
		l.origin = fromStream
		l.parse(name, data, 0)
	})
}

// ParseOptions is ParseMore for the options of Redis's command line, each as a line. Unlike in a file, an unknown name
// is an error, because it may ask for something other than a server.
func (c *Config) ParseOptions(lines []string) ([]Warning, error) {
	const source = "command line"
	return c.extend(func(l *loader) {
		l.origin = fromFlag
		for i, line := range lines {
			l.problems = append(l.problems, l.line(source, i+1, []byte(line), 0))
		}
		for i, w := range l.warnings {
			if w.File != source {
				continue
			}
			l.warnings[i].File = ""
			if w.Reason == whyUnknown {
				l.problems = append(l.problems, fmt.Errorf("unknown option --%s", w.Name))
			}
		}
	})
}

func (c *Config) extend(load func(*loader)) ([]Warning, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	l := c.newLoader(c.values())
	load(l)
	if err := JoinErrors(l.problems...); err != nil {
		return l.warnings, err
	}
	c.directives = append(c.directives, l.directives...)
	c.renames = append(c.renames, l.renames...)
	c.commit(l.vals)
	return l.warnings, nil
}

// ReadStandardInput returns the configuration on standard input, also in a process that continues the one that read it.
func ReadStandardInput() ([]byte, error) {
	return readonce.Read("\x00standard input", func() ([]byte, error) { return readLimited("standard input", os.Stdin) })
}
