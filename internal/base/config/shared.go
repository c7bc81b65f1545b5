package config

import (
	"slices"
	"strings"
)

// linkSettings are ClusterWide, but nodes that can talk to each other agree on their effect.
var linkSettings = []string{"node-tls", "tls-replication"}

// Shared returns the settings on which the members of a cluster should agree, by name. Values that mean the same are
// written the same way, and a port is "open" whatever its number. The secret ones are returned apart.
func (c *Config) Shared() (plain, secret map[string]string) {
	plain, secret = map[string]string{}, map[string]string{}
	for _, s := range table {
		switch {
		case !s.ClusterWide && !s.compare && !IsKeepable(s.Name), slices.Contains(linkSettings, s.Name):
		case s.Sensitive:
			secret[s.Name] = c.String(s.Name)
		case strings.HasSuffix(s.Name, "port") && c.Int(s.Name) != 0:
			plain[s.Name] = "open"
		case s.Kind == Special && s.Unit == "ms":
			plain[s.Name] = c.Duration(s.Name).String()
		default:
			plain[s.Name] = c.String(s.Name)
		}
	}
	plain["leader-zones"] = strings.Join(c.LeaderZones(), ",")
	plain["archive-recipient"] = sortedWords(strings.Fields(strings.ReplaceAll(c.String("archive-recipient"), ",", " ")))
	var renames []string // The new name of a command may serve as a password.
	for _, d := range c.Renames() {
		renames = append(renames, strings.ToLower(strings.Join(d.Args, "=")))
	}
	secret["rename-command"] = sortedWords(renames)
	return plain, secret
}

// FileText returns a setting's value as one would write it in a file.
func (c *Config) FileText(name string) string {
	s, cell := c.mustLookup(name)
	v := cell.inEffect()
	if s.Kind == Special && v.text != "" {
		return v.text
	}
	return s.fileText(v)
}

// IsMutable reports whether CONFIG SET can change a setting.
func IsMutable(name string) bool {
	s, known := Lookup(name)
	return known && s.Change < OnRestart
}

// SetCommand returns the command line that gives a setting a value on all nodes.
func SetCommand(name, value string) string {
	needsQuotes := func(r rune) bool { return !strings.ContainsRune(plainInShells, r) }
	if strings.HasPrefix(value, "-") {
		name = "-- " + name
	}
	if value == "" || strings.ContainsFunc(value, needsQuotes) {
		value = "'" + strings.ReplaceAll(value, "'", `'\''`) + "'"
	}
	return "redoubt cluster config set " + name + " " + value
}

const plainInShells = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.,:/%"

func sortedWords(words []string) string {
	return strings.Join(slices.Sorted(slices.Values(words)), " ")
}
