package clusteradmin

import (
	"context"
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
)

// Discard is the deletion of former data that a node keeps.
type Discard struct {
	Node    string
	Folders []cluster.KeptData

	admin *clusterclient.Admin
	addr  string
}

// PlanDiscard finds the folders that a node keeps at the given paths, or all of them. It changes nothing.
func PlanDiscard(ctx context.Context, a *clusterclient.Admin, node string, paths []string) (*Discard, error) {
	st, err := a.Status(ctx, a.Addr)
	if err != nil {
		return nil, err
	}
	m, in := st.Member(node)
	if in && m.State == cluster.StateUnreachable { // It may be the asked node that is cut off.
		m = ownReport(ctx, a, st.ClusterID, m)
	}
	switch {
	case !in:
		return nil, fmt.Errorf("the node at %s knows no member %s", a.Addr, node)
	case m.State == cluster.StateUnreachable:
		return nil, fmt.Errorf("node %s does not answer", node)
	case len(m.Kept) == 0:
		return nil, fmt.Errorf("node %s keeps no former data", node)
	}
	d := &Discard{Node: node, admin: a, addr: m.RespAddr}
	if node == st.NodeID {
		d.addr = a.Addr
	} else if err := a.VerifyMember(ctx, st, m); err != nil { // Another node may keep a folder of the same name.
		return nil, err
	}
	if len(paths) == 0 {
		d.Folders = m.Kept
	}
	for _, path := range paths {
		i := slices.IndexFunc(m.Kept, func(k cluster.KeptData) bool { return k.Path == path })
		if i < 0 {
			return nil, fmt.Errorf("node %s keeps no data in %s", node, path)
		}
		d.Folders = append(d.Folders, m.Kept[i])
	}
	return d, nil
}

// ownReport returns what a member says of itself. It returns m if no node of the cluster answers at its address.
func ownReport(ctx context.Context, a *clusterclient.Admin, clusterID string, m cluster.MemberStatus) cluster.MemberStatus {
	st, err := a.Status(ctx, m.RespAddr)
	if err != nil || st.ClusterID != clusterID {
		return m
	}
	if own, in := st.Member(m.ID); in {
		return own
	}
	return m
}

// Run deletes the folders. It names each one, so that none goes that the operator has not seen.
func (d *Discard) Run(ctx context.Context) error {
	words := []string{"REDOUBT", "ADMIN", clusterclient.OpDiscard}
	for _, k := range d.Folders {
		words = append(words, k.Path)
	}
	_, err := d.admin.Do(ctx, d.addr, words...)
	return err
}
