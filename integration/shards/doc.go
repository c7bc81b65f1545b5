// Package shards tests changes of shards and moves of slots, also when they are cut off, and what spans shards, such as
// searches and time series. Backups, imports and feeds of shards belong to those topics.
package shards
