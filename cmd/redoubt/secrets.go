package main

import (
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/process/cmdline"
)

// maskSecrets returns the arguments as the user typed them, with stars in place of the secrets.
func maskSecrets(root *cobra.Command, args []string) (masked []string) {
	cmd, _, err := root.Find(withGroup(args))
	if err != nil {
		cmd = root
	}
	previous := "" // the last positional argument
	for flagsEnded := false; len(args) > 0; {
		w, rest := word{value: args[0]}, args[1:]
		if args[0] == "--" && !flagsEnded {
			w, flagsEnded = word{name: "--"}, true
		} else if !flagsEnded {
			w, rest = nextWord(cmd, args)
		}
		mask := maskLogins
		if holdsSecret(w, previous) {
			mask = cmdline.Stars
		}
		values := args[:len(args)-len(rest)]
		if w.name == "" {
			previous = w.value
		} else {
			name, value, joined := strings.Cut(args[0], "=")
			if joined {
				name += "=" + mask(value)
			}
			masked, values = append(masked, name), values[1:]
		}
		for _, value := range values {
			masked = append(masked, mask(value))
		}
		args = rest
	}
	return masked
}

// holdsSecret reports whether the whole value of a word is a secret. A positional argument is one if it follows the
// name of a secret setting, as in "cluster config set", or if it is an ACL rule with a password or its hash.
func holdsSecret(w word, previous string) bool {
	if w.name == "" {
		return isSecretSetting(previous) || strings.IndexAny(w.value, "><#!") == 0
	}
	return slices.Contains(passwordFlags, w.name) || isSecretSetting(strings.TrimPrefix(w.name, "--"))
}

// passwordFlags are the flags of the tools and of the proxy that take a password.
var passwordFlags = []string{"--password", "--new-password"}

func isSecretSetting(name string) bool {
	s, known := config.Lookup(name)
	return known && s.Sensitive
}

// loginPattern finds the user and the password of an address, which need not have a scheme. A login has no slash, which
// tells it from a path with an at sign.
var loginPattern = regexp.MustCompile(`(?:^|://)([^/]*)@`)

func maskLogins(text string) string {
	for _, at := range loginPattern.FindAllStringSubmatchIndex(text, -1) {
		from, to := at[2], at[3]
		text = text[:from] + cmdline.Stars(text[from:to]) + text[to:]
	}
	return text
}
