package clusteradmin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/cluster"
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
	var problems []string
	for _, s := range rollers {
		for _, m := range s.last.Members {
			if !slices.Contains(r.Done, NodeName(s.shard, m.ID)) {
				problems = append(problems, s.review(ctx, m)...)
			}
		}
	}
	return configError(problems)
}

// review prints the warnings about a node's configuration, and returns the problems that forbid its restart.
func (r *roller) review(ctx context.Context, m cluster.MemberStatus) (problems []string) {
	prefix := NodeName(r.shard, m.ID) + ": "
	var review config.Review
	err := r.VerifyMember(ctx, r.last, m)
	if err == nil {
		review, err = AskReview(ctx, r.Admin, m.RespAddr)
	}
	if err != nil {
		r.warnOnce(prefix + "its configuration was not checked: " + err.Error())
	}
	for _, text := range slices.Concat(review.Doubts, review.Reverts) { // Edits are what a restart is for.
		r.warnOnce(prefix + text)
	}
	for _, text := range review.Errors {
		if r.IgnoreConfigErrors {
			r.warnOnce(prefix + text)
		} else {
			problems = append(problems, prefix+text)
		}
	}
	return problems
}

func (r *Restart) warnOnce(text string) {
	if !slices.Contains(r.warned, text) {
		r.warned = append(r.warned, text)
		r.UI.Warnf("%s", text)
	}
}

func configError(problems []string) error {
	if len(problems) == 0 {
		return nil
	}
	return fmt.Errorf("a node would not start with its configuration:\n  %s\nmend that, or add --ignore-config-errors",
		strings.Join(problems, "\n  "))
}
