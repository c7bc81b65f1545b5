package pitr

import (
	"context"
	"errors"
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

func isEncrypted(r *archive.Run) bool { return r.Key != "" }

// checksums is the part of a verification that needs no private key, and no memory for the data.
func (v *verifier) checksums(ctx context.Context, shard *archive.Shard) error {
	damage := archive.Damage{}
	var segments []archive.Object
	for _, r := range shard.Runs {
		for _, b := range r.Bases {
			err := v.reader.CheckBase(ctx, b)
			damage.Add(err)
			if err := v.damage(err); err != nil {
				return err
			}
		}
		for _, s := range r.Segments {
			segments = append(segments, s.Object())
		}
	}
	if err := v.checkSegments(ctx, v.reader, segments, damage); err != nil {
		return err
	}
	for i, t := range shard.Timelines {
		v.checkNames(t, i == 0)
		if i == 0 {
			v.Works = slices.Concat(v.Works, t.Without(damage).Ranges)
		}
	}
	return nil
}

// checkSegments passes over those that are gone, as after a merge.
func (v *verifier) checkSegments(ctx context.Context, r archive.Reader, all []archive.Object, found archive.Damage) error {
	for _, err := range r.Check(ctx, all) {
		if errors.Is(err, objstore.ErrNotFound) {
			continue
		}
		found.Add(err)
		if err := v.damage(err); err != nil {
			return err
		}
	}
	return nil
}

// checkNames records what the listing alone shows to be missing from a timeline.
func (v *verifier) checkNames(t *archive.Timeline, current bool) {
	for _, gap := range t.Gaps() {
		v.problemf("there is a gap between %s and %s", gap.From, gap.To)
	}
	if !current { // Retention takes old timelines apart.
		return
	}
	if _, err := t.Resolve(archive.Target{}); err != nil {
		v.problemf("%s", err)
	}
	if err := t.CheckEnd(); err != nil {
		v.problemf("%s", err)
	}
}
