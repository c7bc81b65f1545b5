package server

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/resp/auth"
	"github.com/redoubtdb/redoubt/resp/rename"
)

// ReviewConfig implements resp.Backend. It adds the checks of a start that do not disturb the running node.
func (b *backend) ReviewConfig() ([]byte, error) {
	cfg := b.s.cfg
	r, next := cfg.Review()
	if slices.Contains(r.WeakSecrets, keptsettings.Password) && !b.s.resp.AcceptsOwnPassword() {
		// The cluster has replaced that password, so its strength does not matter.
		r.WeakSecrets = slices.DeleteFunc(r.WeakSecrets, func(name string) bool { return name == keptsettings.Password })
	}
	if next == nil {
		return json.Marshal(r)
	}
	if _, err := auth.ConfiguredUsers(next, commandTable()); err != nil {
		reviewUsers(r, next.String("aclfile"), err)
	}
	if _, err := rename.Parse(next, commandTable()); err != nil {
		r.AddError("%v", err)
	}
	refusesPlain := b.s.peerPort != nil && b.s.peerPort.Guard.Refuses()
	keys, problems := b.s.rehearse(next, refusesPlain)
	for _, err := range problems {
		r.AddError("%v", err)
	}
	b.s.reviewTLS(r, next, keys, refusesPlain)
	reviewDir(r, cfg, next)
	reviewSecret(r, cfg, next)
	if b.s.sim.Network == nil {
		reviewAddresses(r, next, canBind)
	}
	return json.Marshal(r)
}

// aclUnknownName is Redis's wording. An ACL file has one error for all its lines, so only the text tells them apart.
const aclUnknownName = "Unknown command or category"

// reviewUsers reports only where users are invalid, because the error of a rule may quote a password.
func reviewUsers(r *config.Review, aclFile string, err error) {
	if list, ok := err.(interface{ Unwrap() []error }); ok {
		for _, one := range list.Unwrap() {
			reviewUsers(r, aclFile, one)
		}
		return
	}
	if line, ok := errors.AsType[*config.FileError](err); ok {
		reviewUser(r, fmt.Sprintf("%s:%d", line.File, line.Line), line.Text)
		return
	}
	named := false
	for _, problem := range strings.Split(err.Error(), aclFile+":")[1:] {
		if number := leadingNumber.FindString(problem); number != "" {
			reviewUser(r, aclFile+":"+number, problem)
			named = true
		}
	}
	if !named { // The error is not about a rule.
		r.AddError("%v", err)
	}
}

var leadingNumber = regexp.MustCompile(`^\d+`)

func reviewUser(r *config.Review, place, problem string) {
	if strings.Contains(problem, aclUnknownName) {
		r.AddDoubt("%s: a command or category is unknown, and the running version would not start with it", place)
	} else {
		r.AddError("%s: the user is declared twice, or has an invalid rule", place)
	}
}
