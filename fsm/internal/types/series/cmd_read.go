package series

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/samples"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
)

func get(tx *engine.Tx, c *command.Call, r command.Reply) {
	if len(c.Args) > 3 {
		r.Error(errArity(c))
		return
	}
	p := newParser(c, 2)
	q, rd := query{latest: p.has("latest")}, reading{tx: tx, reply: r}
	p.require(q.latest || len(p.options) == 0, "wrong 3rd argument")
	if _, s, ok := find(tx, c.Args[1], r); ok && p.done(r) {
		replyLast(rd.last(&q, c.Args[1], s), r)
	}
}

func rangeIn(order samples.Order) engine.Executor {
	return func(tx *engine.Tx, c *command.Call, r command.Reply) {
		p := newParser(c, 4)
		q := p.query(c.Args[2], c.Args[3], order)
		_, s, ok := find(tx, c.Args[1], r)
		if !ok || !p.done(r) {
			return
		}
		rd := reading{tx: tx, reply: r}
		results := rd.run(&q, c.Args[1], s)
		if !rd.failed {
			replySamples(tx, results, r)
		}
	}
}

func info(tx *engine.Tx, c *command.Call, r command.Reply) {
	if len(c.Args) > 3 {
		r.Error(errArity(c))
		return
	}
	key, p := c.Args[1], newParser(c, 2)
	_, s, ok := find(tx, key, r)
	if !ok || !spend(tx, s.labelBytes/sketch.StepBytes) {
		return
	}
	const fields, debugFields = 14, 2
	if !p.has("debug") {
		r.Map(fields)
		s.replyInfo(tx, key, r)
	} else if spend(tx, s.samples.ChunkCount()*5*replySteps) {
		r.Map(fields + debugFields)
		s.replyInfo(tx, key, r)
		s.replyChunks(key, r)
	}
}

func (s *Series) replyInfo(tx *engine.Tx, key []byte, r command.Reply) {
	first, _ := s.first(tx, samples.Always, samples.Ascending)
	sketch.ReplyProperties(r, []sketch.Property{
		{Name: "totalSamples", Value: int64(s.samples.Len() - s.countExpired(tx))},
		{Name: "memoryUsage", Value: int64(s.MemUsage())},
		{Name: "firstTimestamp", Value: first.Time},
		{Name: "lastTimestamp", Value: s.samples.Last().Time},
		{Name: "retentionTime", Value: s.retention},
		{Name: "chunkCount", Value: int64(s.samples.ChunkCount())},
		{Name: "chunkSize", Value: int64(s.samples.ChunkBytes)},
	})
	r.Simple("chunkType")
	r.Simple(encodingNames[engine.BoolInt(s.samples.Plain)])
	r.Simple("duplicatePolicy")
	if s.policy == unsetPolicy {
		r.Null()
	} else {
		r.Simple(policyNames[s.policy])
	}
	r.Simple("labels")
	replyLabels(s.labels, r)
	s.replyLinks(tx, key, r)
	r.Simple("ignoreMaxTimeDiff")
	r.Int(s.ignoredTime)
	r.Simple("ignoreMaxValDiff")
	r.Double(s.ignoredDifference)
}

func (s *Series) countExpired(tx *engine.Tx) (n int) {
	expired := samples.Span{To: s.Horizon() - 1}
	for c := range s.samples.Chunks(expired, samples.Ascending) {
		spend(tx, lookupSteps)
		if expired.Has(c.Span().To) {
			n += c.Len()
			continue
		}
		for batch := range s.samples.Batches(samples.Span{From: c.Span().From, To: expired.To}, samples.Ascending) {
			n += len(batch)
		}
	}
	return n
}

func (s *Series) replyLinks(tx *engine.Tx, key []byte, r command.Reply) {
	r.Simple("sourceKey")
	if s.sourceItem(tx, key) == nil {
		r.Null()
	} else {
		r.BulkString(*s.source)
	}
	rules := s.rulesInForce(tx, key)
	r.Simple("rules")
	r.Entries(len(rules))
	for _, u := range rules {
		beginRow(u.destination, 3, r)
		r.Int(u.Duration)
		r.Simple(unicode15.ToUpper(u.summary.Func.String()))
		r.Int(u.Alignment)
	}
}

func (s *Series) replyChunks(key []byte, r command.Reply) {
	r.Simple("keySelfName")
	r.Bulk(key)
	r.Simple("Chunks")
	r.Array(s.samples.ChunkCount())
	size := min(s.samples.ChunkBytes, samples.ChunkBytesMax)
	replyChunk := func(span samples.Span, count int, bytesPerSample float32) {
		r.Map(5)
		sketch.ReplyProperties(r, []sketch.Property{
			{Name: "startTimestamp", Value: span.From}, {Name: "endTimestamp", Value: span.To},
			{Name: "samples", Value: int64(count)}, {Name: "size", Value: int64(size)},
		})
		r.Simple("bytesPerSample")
		r.Double(float64(bytesPerSample))
	}
	if s.samples.Len() == 0 {
		replyChunk(samples.Span{From: -1, To: -1}, 0, 0)
	}
	for c := range s.samples.Chunks(samples.Always, samples.Ascending) {
		replyChunk(c.Span(), c.Len(), float32(size)/float32(c.Len()))
	}
}
