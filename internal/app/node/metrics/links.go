package metrics

// linkFamilies describe the links of proxies (docs/adr/0064).
var linkFamilies = []family{
	scalar("redoubt_links", Gauge, "links that proxies have open in the cluster",
		func(p *snapshot) float64 { return float64(p.links.Open) }),
	scalar("redoubt_link_reply_bytes", Gauge, "memory of the replies that this node keeps for proxies",
		func(p *snapshot) float64 { return float64(p.links.ReplyBytes) }),
	scalar("redoubt_link_settles_total", Counter, "questions of proxies about writes that had no answer",
		func(p *snapshot) float64 { return float64(p.links.Settles) }),
	scalar("redoubt_link_skipped_commands_total", Counter, "commands in the log that did not run, since their batch had ended",
		func(p *snapshot) float64 { return float64(p.links.Skipped) }),
	scalar("redoubt_link_evictions_total", Counter, "idle links that made room for new ones",
		func(p *snapshot) float64 { return float64(p.links.Evicted) }),
	scalar("redoubt_link_lost_replies_total", Counter, "replies that a proxy asked this node for in vain",
		func(p *snapshot) float64 { return float64(p.links.LostReplies) }),
}
