package redisserver

import (
	"fmt"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/process/cmdline"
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
	// masked has all arguments, with stars for the values of those options.
	masked []string
}

// MaskSecrets returns the arguments with stars in place of what may be a secret.
func MaskSecrets(args []string) []string {
	line, _ := parseCommandLine(args) // The start reports the error, and the process ends.
	return line.masked
}

// parseCommandLine follows Redis. The first value of an option may begin with two dashes, as a password can. An
// option and its values may also come as one argument.
func parseCommandLine(args []string) (line commandLine, err error) {
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		line.file = args[0]
		line.public, line.masked = []string{line.file}, []string{line.file}
		args = args[1:]
	}
	awaitsValue, secret := false, false
	for i, arg := range args {
		option, isOption := strings.CutPrefix(arg, "--")
		nameBytes := 0
		switch {
		case arg == "-" && (i == 0 || i == len(args)-1):
			line.stdin = true
			secret = false
		case isOption && !awaitsValue:
			line.options = append(line.options, option)
			name, _, _ := strings.Cut(option, " ")
			secret = config.MayHoldSecret(name)
			nameBytes = min(len(arg), strings.IndexAny(arg+" ", " =")+1)
			awaitsValue = len(strings.Fields(option)) == 1 && !strings.EqualFold(option, "save")
		case len(line.options) == 0:
			return line, fmt.Errorf("%q is neither the configuration file, which comes first, nor an option "+
				"such as --port 7001", arg)
		default:
			line.options[len(line.options)-1] += " " + splitargs.Quote(arg)
			awaitsValue = false
		}
		if secret {
			arg = arg[:nameBytes] + cmdline.Stars(arg[nameBytes:])
		} else {
			line.public = append(line.public, arg)
		}
		line.masked = append(line.masked, arg)
	}
	return line, nil
}
