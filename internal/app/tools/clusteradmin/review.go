package clusteradmin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/config"
)

// AskReview lets the node at addr judge its own configuration.
func AskReview(ctx context.Context, a *clusterclient.Admin, addr string) (review config.Review, err error) {
	v, err := a.Inspect(ctx, addr, "CONFIG", "GET", config.ReviewName)
	if err != nil {
		return review, err
	}
	text, known := v.Fields()[config.ReviewName]
	if !known {
		return review, errors.New("its version cannot tell")
	}
	err = json.Unmarshal([]byte(text), &review)
	return review, err
}

// reviewAll asks every node that is to be restarted, so that one run names all errors.
func (r *Restart) reviewAll(ctx context.Context, rollers []*roller) error {
	var problems objections
	for _, s := range rollers {
		for _, m := range s.last.Members {
			if !s.skips(m) {
				s.review(ctx, m, &problems)
			}
		}
	}
	return problems.err()
}

// review prints the warnings about a node's configuration, and adds the problems that forbid its restart.
func (r *roller) review(ctx context.Context, m cluster.MemberStatus, problems *objections) {
	prefix := NodeName(r.shard, m.ID) + ": "
	var review config.Review
	err := r.VerifyMember(ctx, r.last, m)
	if err == nil {
		review, err = AskReview(ctx, r.Admin, m.RespAddr)
	}
	if err != nil {
		r.warnOnce(prefix + "its configuration was not checked: " + err.Error())
	} else if r.overlooksDirInMemory(ctx, m, review) {
		review.AddError("its data directory is in memory, which releases from 1.3.0 on refuse: put dir on a disk, " +
			"or set lose-acknowledged-writes yes")
	}
	note := func(texts []string, accepted bool, list *[]string) {
		for _, text := range texts {
			if accepted {
				r.warnOnce(prefix + text)
			} else {
				*list = append(*list, prefix+text)
			}
		}
	}
	note(review.Doubts, true, nil) // Edits get no word, because they are what a restart is for.
	note(review.Reverts, r.LoseUnsavedSettings, &problems.unsaved)
	note(review.Errors, r.IgnoreConfigErrors, &problems.invalid)
}

// overlooksDirInMemory reports whether a node of 1.2, which takes a data directory in memory, has a configuration with
// which this release would not start.
func (r *roller) overlooksDirInMemory(ctx context.Context, m cluster.MemberStatus, review config.Review) bool {
	if m.LogSync != storage.LogSyncMemory || !strings.HasPrefix(m.Version, "1.2.") {
		return false
	}
	const consent = "lose-acknowledged-writes"
	changes := strings.Join(slices.Concat(review.Edits, review.Reverts), "\n")
	if strings.Contains(changes, "would change dir") { // Only the node's machine can tell where the new one is.
		return false
	}
	reply, err := r.Admin.Inspect(ctx, m.RespAddr, "CONFIG", "GET", consent)
	consentsNow, flips := reply.Fields()[consent] == "yes", strings.Contains(changes, "would change "+consent)
	return err == nil && consentsNow == flips
}

func (r *Restart) warnOnce(text string) {
	if !slices.Contains(r.warned, text) {
		r.warned = append(r.warned, text)
		r.UI.Warnf("%s", text)
	}
}

// objections are the reasons against restarts that the nodes' configurations give.
type objections struct{ invalid, unsaved []string }

func (o objections) err() error {
	var errs []error
	if len(o.invalid) > 0 {
		errs = append(errs, fmt.Errorf("a node would not start with its configuration:\n  %s\n"+
			"mend that, or add --ignore-config-errors", strings.Join(o.invalid, "\n  ")))
	}
	if len(o.unsaved) > 0 {
		errs = append(errs, fmt.Errorf("a node would lose settings:\n  %s\nsave them, or add --lose-unsaved-settings",
			strings.Join(o.unsaved, "\n  ")))
	}
	return errors.Join(errs...)
}
