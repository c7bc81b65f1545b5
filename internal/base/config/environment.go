package config

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/text/textfile"
)

// The environment supplies a sensitive setting when no flag does. Command lines are visible to all local users, and
// files may be shared or under version control.
const (
	variablePrefix = "REDOUBT_"
	fileSuffix     = "_FILE"
)

func variableOf(name string) string {
	return variablePrefix + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

// readEnvironment returns the secret in the setting's variable or in the file that one names, or nothing.
func (s *Setting) readEnvironment() ([]string, error) {
	for _, name := range append([]string{s.Name}, s.Aliases...) {
		variable := variableOf(name)
		secret, isSet := os.LookupEnv(variable)
		if path := os.Getenv(variable + fileSuffix); path != "" && secret == "" {
			data, _, err := readInput(path)
			if err != nil {
				return nil, fmt.Errorf("%s%s: %w", variable, fileSuffix, err)
			}
			secret, isSet = textfile.Password(data), true
			if secret == "" && s.Name != alternateSecret {
				return nil, fmt.Errorf("%s%s: %w: %s is empty", variable, fileSuffix, ErrInvalidValue, path)
			}
		}
		if isSet {
			return []string{secret}, nil
		}
	}
	return nil, nil
}

// foreignPasswords are the variables from which images of Redis and Valkey take their password.
var foreignPasswords = []string{"REDIS_PASSWORD", "VALKEY_PASSWORD", "REQUIREPASS"}

// IgnoredVariables describes the environment variables that look like settings but have no effect.
func (c *Config) IgnoredVariables() (warnings []string) {
	for _, entry := range os.Environ() {
		variable, content, _ := strings.Cut(entry, "=")
		// Kubernetes sets REDOUBT_PORT to such an address for a Service of that name.
		if why := c.whyIgnored(variable); why != "" && content != "" && !strings.HasPrefix(content, "tcp://") {
			warnings = append(warnings, fmt.Sprintf("the environment variable %s has no effect: %s", variable, why))
		}
	}
	return warnings
}

func (c *Config) whyIgnored(variable string) string {
	stem := strings.TrimSuffix(variable, fileSuffix)
	if slices.Contains(foreignPasswords, stem) && c.String("requirepass") == "" {
		return "this node takes its password from " + variableOf("requirepass") + variable[len(stem):]
	}
	name, ours := strings.CutPrefix(strings.ToLower(strings.ReplaceAll(variable, "_", "-")), "redoubt-")
	if !ours {
		return ""
	}
	if s, known := Lookup(name); known && !s.Sensitive {
		return fmt.Sprintf("only secrets come from there; put %s into the file, or pass --%[1]s", s.Name)
	}
	near := nearest(strings.TrimSuffix(name, "-file"))
	switch s, known := Lookup(near); {
	case !known || !s.Sensitive:
	case stem != variableOf(near):
		return fmt.Sprintf("did you mean %s%s?", variableOf(near), variable[len(stem):])
	case stem != variable && os.Getenv(stem) != "":
		return stem + " is set too"
	}
	return ""
}
