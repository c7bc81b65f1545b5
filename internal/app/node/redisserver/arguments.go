package redisserver

import (
	"fmt"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
)

// commandLine is "[FILE] [--NAME VALUE...]... [-]".
type commandLine struct {
	file  string
	stdin bool
	// options has one line in redis.conf syntax for each option.
	options []string
	// public has the arguments without the options that may hold a secret.
	public []string
}

// parseCommandLine follows Redis. The first value of an option may begin with two dashes, as a password can. An
// option and its values may also come as one argument.
func parseCommandLine(args []string) (line commandLine, err error) {
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		line.file = args[0]
		line.public = []string{line.file}
		args = args[1:]
	}
	awaitsValue, secret := false, false
	for i, arg := range args {
		option, isOption := strings.CutPrefix(arg, "--")
		switch {
		case arg == "-" && (i == 0 || i == len(args)-1):
			line.stdin = true
			secret = false
		case isOption && !awaitsValue:
			line.options = append(line.options, option)
			name, _, _ := strings.Cut(option, " ")
			secret = config.MayHoldSecret(name)
			awaitsValue = len(strings.Fields(option)) == 1 && !strings.EqualFold(option, "save")
		case len(line.options) == 0:
			return line, fmt.Errorf("%q is neither the configuration file, which comes first, nor an option "+
				"such as --port 7001", arg)
		default:
			line.options[len(line.options)-1] += " " + splitargs.Quote(arg)
			awaitsValue = false
		}
		if !secret {
			line.public = append(line.public, arg)
		}
	}
	return line, nil
}
