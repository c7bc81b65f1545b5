package checklist

import (
	"context"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/addresslist"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
)

// addStaleLists warns under "addresses" of each proxy's --nodes and each member's join that lead to no other member.
func addStaleLists(ctx context.Context, a *clusterclient.Admin, s *survey, r *Report) {
	for i := range r.Items {
		item := &r.Items[i]
		if item.Name != finding.Addresses || item.Verdict == Unchecked {
			continue
		}
		f := &findings{worst: item.Verdict}
		for _, each := range s.shards {
			if each.status == nil {
				continue
			}
			f.subject = each.name
			for _, text := range addresslist.Warnings(ctx, a, each.status, "") {
				f.add(Warning, "%s", text)
			}
		}
		item.Verdict = f.worst
		item.Findings = append(item.Findings, f.lines()...)
	}
}
