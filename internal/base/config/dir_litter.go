package config

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
)

// Not every unknown file of config-dir can be ignored: with "pasword" or "requirepass.txt", the node would start
// without the password that it was meant to have. So a file is ignored only if its name shows who has left it.

var (
	// Kubernetes keeps its own files under hidden names. Vim tries a directory with a file such as 4913.
	toolFile = regexp.MustCompile(`(?i)^(\..*|#.*#|.*~|\d+|sed\w{6}|tmp[._-]?\w+|readme(\..*)?|thumbs\.db|desktop\.ini|` +
		`nohup\.out|deadjoe)$`)
	olderCopy = regexp.MustCompile(`(?i)[._-](bak|backup|old|orig|save|rpmsave|rpmorig|sw[a-p]|rej|disabled)([._-]?\d[\d._-]*)?$`)
	newerCopy = regexp.MustCompile(`(?i)[._-](tmp|temp|new|copy|part|dist|rpmnew|example|sample)([._-]\w+)?$`)
	// Behind the name of a setting, more words make a misspelled setting, as in maxmemory-polcy. Anything else makes a
	// copy, as in "port (1)" or port.2026-01-31.
	moreWords = regexp.MustCompile(`(?i)^([_-]?[a-z]+)+$`)
)

// isLitter reports whether an entry of config-dir is not meant as a setting.
func isLitter(dir, name string) bool {
	if _, ok := find(name); ok {
		return false
	}
	if toolFile.MatchString(name) || olderCopy.MatchString(name) {
		return true
	}
	if info, err := os.Stat(filepath.Join(dir, name)); err == nil && info.IsDir() { // such as lost+found
		return true
	}
	s, rest := settingIn(name)
	hasOriginal := s != nil && hasFile(dir, s.Name)
	if newerCopy.MatchString(name) { // A secret that has not been moved into its place yet may be the only one.
		return hasOriginal || s == nil || !s.Sensitive
	}
	return hasOriginal && !moreWords.MatchString(rest)
}

// settingIn returns the setting with the longest name that begins the name of a file, or nil, and what follows.
func settingIn(name string) (s *Setting, rest string) {
	for end := len(name); end > 0; end-- {
		if r, ok := find(name[:end]); ok {
			return table[r.index], name[end:]
		}
	}
	return nil, name
}

func hasFile(dir, name string) bool {
	_, err := os.Stat(filepath.Join(dir, name))
	return err == nil
}

// DirWarnings names the ignored files of config-dir that are all that is left of a secret.
func (c *Config) DirWarnings() (warnings []string) {
	dir := c.String("config-dir")
	entries, _ := os.ReadDir(dir) // Loading the settings reports an error.
	for _, e := range entries {
		if s, _ := settingIn(e.Name()); s != nil && s.Sensitive && c.String(s.Name) == "" && isLitter(dir, e.Name()) &&
			!hasFile(dir, s.Name) {
			warnings = append(warnings, fmt.Sprintf("config-dir: the file %q is ignored, and %s is not set", e.Name(), s.Name))
		}
	}
	return warnings
}
