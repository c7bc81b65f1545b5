package config

import "fmt"

// leftoverHarms has the settings for one start that do harm if they stay in the file.
var leftoverHarms = [...]struct{ name, harm string }{
	{"old-copy", "has no vote after any restart until it has caught up"},
	{"bootstrap-force", "may begin a second cluster if it loses its data"},
}

func (l *loader) leftovers() (warnings []string) {
	for _, h := range leftoverHarms {
		if l.vals[byName[h.name].index].num != 0 {
			warnings = append(warnings, fmt.Sprintf(`the configuration file has "%s yes", so the node %s: `+
				"remove that line, which is meant for one start", h.name, h.harm))
		}
	}
	return warnings
}

// Leftovers describes the lines of the file that are meant for one start. If there were any at the start, it reads the
// file again, because removing them needs no restart.
func (c *Config) Leftovers() []string {
	if len(c.leftovers) == 0 {
		return nil
	}
	data, err := readFile(c.file)
	if err != nil {
		return c.leftovers
	}
	return c.parseAlone(c.file, data).leftovers()
}
