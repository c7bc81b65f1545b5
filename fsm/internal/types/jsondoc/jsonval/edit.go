package jsonval

import "slices"

// Member is a member of an object, or an element of an array if it has no name.
type Member struct {
	Name  string
	Value Value
}

// Change replaces the child at a rank. A Value of kind None removes it.
type Change struct {
	Rank  int
	Value Value
}

// With returns a container with one change.
func (v Value) With(c Change) Value {
	if c.Value.Kind() == None {
		return v.splice(c.Rank, c.Rank+1, nil)
	}
	if v.big != nil {
		if result, ok := v.replacedInLarge(c); ok {
			return result
		}
	}
	return v.splice(c.Rank, c.Rank+1, []Member{{Value: c.Value}})
}

// Splice returns an array with elements in place of those with ranks in [from, to).
func (v Value) Splice(from, to int, elements ...Member) Value { return v.splice(from, to, elements) }

// rebuildShare is the inverse of the share of changed children from which a container is built anew.
const rebuildShare = 16

// Edit returns a container with changes, whose ranks must ascend, and with more children at its end. The names of those
// must be new to an object.
func (v Value) Edit(changes []Change, added []Member) Value {
	n := len(changes)
	if v.Kind() == Object {
		n += len(added)
	}
	if v.rebuilds(n) {
		return v.rebuilt(changes, added)
	}
	for _, c := range slices.Backward(changes) {
		v = v.With(c)
	}
	if len(added) > 0 {
		v = v.splice(v.Len(), v.Len(), added)
	}
	return v
}

func (v Value) rebuilds(changes int) bool {
	return changes > 1 && (v.Small() || changes > v.Len()/rebuildShare)
}

// EditBytes estimates the memory that Edit takes beside v for that many changes, without the new children. It decides
// what the memory budget refuses, so changing it needs a new cluster level.
func (v Value) EditBytes(changes int) int {
	if v.big == nil {
		return 0
	}
	// Large children are shared, so a child takes no more than its name and a packed value.
	body := min(v.big.body, v.Len()*leafBytesMax)
	if v.rebuilds(changes) {
		return bufferFactor*body + buildBytes(v.Kind() == Object, v.Len(), body)
	}
	return min(v.Memory(), changes*bufferFactor*leafBytesMax)
}

// MergeBytes is like EditBytes, for Merge.
func MergeBytes(target, patch Value) int {
	if patch.Kind() != Object || target.big == nil && patch.big == nil {
		return 0
	}
	const changeBytes = 96 // a Member, in a slice that grows
	n, body := patch.Len(), min(patch.Size(), patch.Len()*leafBytesMax)
	bytes := changeBytes*n + (1+bufferFactor)*body + buildBytes(true, n, body)
	if target.Kind() == Object {
		bytes += target.EditBytes(n)
	}
	for name, p := range patch.All() {
		if p.Kind() == Object {
			old, _ := target.Member(name)
			bytes += MergeBytes(old, p)
		}
	}
	return bytes
}

func (v Value) rebuilt(changes []Change, added []Member) Value {
	var r run
	keyed, count, rank := v.Kind() == Object, 0, 0
	put := func(name string, child Value) {
		if keyed {
			r.addKey("", name)
		}
		r.addValue(child)
		count++
	}
	for name, child := range v.All() {
		if len(changes) > 0 && changes[0].Rank == rank {
			child, changes = changes[0].Value, changes[1:]
		}
		rank++
		if child.Kind() != None {
			put(name, child)
		}
	}
	for _, m := range added {
		put(m.Name, m.Value)
	}
	return r.container(keyed, count)
}

// container copies the count entries of a run into an array or an object. Names must be distinct.
func (r *run) container(keyed bool, count int) Value {
	body := r.cursor(keyed)
	if !fitsPacked(body, count) {
		return newLarge(body, count)
	}
	head := appendContainerHead(make([]byte, 0, containerBytes(count, len(r.enc))), tagOf(keyed), count, len(r.enc))
	return packed(append(head, r.enc...))
}

// containerHeadBytesMax is the longest head of a packed container.
const containerHeadBytesMax = 1 + 2 + 2

// splice replaces the children with ranks in [from, to). In an object it either removes members, or adds some at the
// end, or replaces the value of one, whose name then stays.
func (v Value) splice(from, to int, add []Member) Value {
	if v.big != nil {
		return v.spliceLarge(from, to, add)
	}
	all := v.children()
	tail := all
	tail.skip(from)
	head, named := all.before(tail).enc, all.keyed
	if named && len(add) == 1 && to == from+1 {
		_, old := tail.next()
		head, named = all.enc[:len(all.enc)-len(tail.enc)-len(old.enc)], false
	} else {
		tail.skip(to - from)
	}
	bytes := containerHeadBytesMax + len(head) + len(tail.enc)
	for _, m := range add {
		bytes += 1 + len(m.Name) + min(len(m.Value.enc), packedBytesMax)
	}
	r := run{enc: append(make([]byte, containerHeadBytesMax, bytes), head...)}
	for _, m := range add {
		if named {
			r.addKey("", m.Name)
		}
		r.addValue(m.Value)
	}
	r.enc = append(r.enc, tail.enc...)
	body, count := cursor{view(r.enc[containerHeadBytesMax:]), r.refs, all.keyed}, v.Len()-(to-from)+len(add)
	if !fitsPacked(body, count) {
		return newLarge(body, count)
	}
	whole := r.enc[len(r.enc)-containerBytes(count, len(body.enc)):]
	appendContainerHead(whole[:0], v.enc[0], count, len(body.enc))
	return packed(whole)
}

// Merge applies a patch as RFC 7386 describes. target may be of kind None.
func Merge(target, patch Value) Value {
	if patch.Kind() != Object {
		return patch
	}
	if target.Kind() != Object {
		target = EmptyObject
	}
	var changes []Change
	var added []Member
	for name, p := range patch.All() {
		switch old, rank := target.Member(name); {
		case old.Kind() != None && p.Kind() == Null:
			changes = append(changes, Change{Rank: rank})
		case old.Kind() != None:
			changes = append(changes, Change{rank, Merge(old, p)})
		case p.Kind() != Null:
			added = append(added, Member{name, Merge(old, p)})
		}
	}
	slices.SortFunc(changes, func(a, b Change) int { return a.Rank - b.Rank })
	return target.Edit(changes, added)
}
