package auth

import (
	"errors"
	"os"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/text/textfile"
)

// ConfiguredUsers returns the users that "user" lines or the aclfile declare, or nil if there are none.
func ConfiguredUsers(cfg *config.Config, table *command.Table) (*acl.Users, error) {
	lines, file := cfg.Users(), cfg.String("aclfile")
	d := acl.Defaults{Channels: cfg.String("acl-pubsub-default") == "allchannels", Known: acl.NewCommands(table).Known}
	switch {
	case len(lines) > 0 && file != "":
		return nil, errors.New("users are declared by 'user' lines and by an aclfile: use only one of them")
	case file != "":
		return ReadUsers(file, d)
	case len(lines) == 0:
		return nil, nil
	}
	users, seen := acl.NewUsers(), map[string]bool{}
	var errs []error
	for _, l := range lines {
		name := l.Args[0]
		err := errors.New("the user is declared twice")
		if !seen[name] {
			seen[name] = true
			var next *acl.Users
			if next, err = users.WithDefinition(name, withoutForeign(l.Args[1:], d), d); err == nil {
				users = next
			}
		}
		if err != nil {
			shown, _, _ := strings.Cut(name, ">") // A password may have run into the name.
			errs = append(errs, &config.FileError{File: l.File, Line: l.Line, Text: "user '" + shown + "': " + err.Error(), Err: config.ErrInvalidValue})
		}
	}
	if err := config.JoinErrors(errs...); err != nil {
		return nil, err
	}
	return users, nil
}

const aclFileBytesMax = 16 << 20

// ReadUsers reads an ACL file.
func ReadUsers(file string, d acl.Defaults) (*acl.Users, error) {
	if info, err := os.Stat(file); err == nil && info.Size() > aclFileBytesMax {
		return nil, errors.New("Error loading ACLs, file '" + file + "' is larger than 16 MiB")
	}
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, errors.New("Error loading ACLs, opening file '" + file + "': " + err.Error())
	}
	text := textfile.Decode(data)
	if err := textfile.CheckLineEnds(text); err != nil {
		return nil, errors.New("Error loading ACLs, file '" + file + "': " + err.Error())
	}
	lines := strings.Split(string(text), "\n")
	for i, l := range lines {
		lines[i] = strings.Join(withoutForeign(strings.Fields(l), d), " ")
	}
	return acl.ParseFile(file, strings.Join(lines, "\n"), d)
}
