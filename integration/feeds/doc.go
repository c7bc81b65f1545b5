// Package feeds tests feeds of changes and their consumers, on one shard and across moves of slots.
package feeds
