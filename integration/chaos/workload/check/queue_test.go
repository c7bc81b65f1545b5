package check

import "testing"

func TestQueue(t *testing.T) {
	push := func(element int, o Outcome, from, to int64) QueuePush {
		return QueuePush{Element: element, Outcome: o, Span: Span{from, to}}
	}
	got := func(element int) QueueTake { return QueueTake{Element: element, Span: Span{1, 2}} }
	doubt := func(from, to int64) QueueTake { return QueueTake{InDoubt: true, Span: Span{from, to}} }
	three := []QueuePush{push(1, Acked, 10, 12), push(2, Acked, 20, 22), push(3, Unknown, 30, 32)}
	for name, tc := range map[string]struct {
		pushes []QueuePush
		takes  []QueueTake
		left   []int
		want   string // "" for no violation
	}{
		"all there":                    {three, []QueueTake{got(1), got(0)}, []int{2, 3}, ""},
		"an unknown push came to none": {three, []QueueTake{got(1), got(2)}, nil, ""},
		"lost":                         {three, []QueueTake{got(1)}, nil, "LOST"},
		"given twice":                  {three, []QueueTake{got(1), got(1)}, []int{2}, "GIVEN TWICE"},
		"given and left":               {three, []QueueTake{got(1)}, []int{1, 2}, "GIVEN TWICE"},
		"nobody's":                     {three, nil, []int{1, 2, 4}, "nobody has pushed it"},
		"refused and there":            {[]QueuePush{push(1, Refused, 1, 2)}, nil, []int{1}, "refused"},
		"a worker may have it":         {three, []QueueTake{got(1), doubt(15, 21)}, nil, ""},
		"a worker had gone before":     {three, []QueueTake{got(1), doubt(15, 19)}, nil, "LOST"},
		"one worker, two elements":     {three, []QueueTake{doubt(0, 40)}, nil, "LOST"},
		"two workers, each has one":    {three, []QueueTake{doubt(0, 40), doubt(0, 15)}, nil, ""},
	} {
		t.Run(name, func(t *testing.T) { wantViolation(t, Queue("q", tc.pushes, tc.takes, tc.left), tc.want) })
	}
}

func TestQueueReturns(t *testing.T) {
	pushes := []QueuePush{{Element: 1, Outcome: Acked, Span: Span{10, 12}}}
	found := QueueLook{Elements: []int{1}, Span: Span{30, 32}}
	for name, tc := range map[string]struct {
		look QueueLook
		want string
	}{
		"it was there":              {QueueLook{Elements: []int{1}, Span: Span{20, 22}}, ""},
		"a read has found it gone":  {QueueLook{Span: Span{20, 22}}, ""},
		"a DEL beside the push":     {QueueLook{Deleted: true, Span: Span{11, 22}}, ""},
		"a DEL beside the pop":      {QueueLook{Deleted: true, Span: Span{20, 31}}, ""},
		"a DEL has found it gone":   {QueueLook{Deleted: true, Span: Span{20, 22}}, "CAME BACK"},
		"it is there after its DEL": {QueueLook{Elements: []int{1}, Deleted: true, Span: Span{20, 22}}, "CAME BACK"},
	} {
		t.Run(name, func(t *testing.T) { wantViolation(t, QueueReturns("q", pushes, []QueueLook{found, tc.look}), tc.want) })
	}
}

func TestQueueMoves(t *testing.T) {
	wantViolation(t, QueueMoves("q", []int{1, 1}, []int{2, 1}), "")
	wantViolation(t, QueueMoves("q", []int{1}, []int{2}), "MOVE UNDONE")
}
