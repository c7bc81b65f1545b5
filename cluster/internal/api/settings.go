package api

import (
	"cmp"
	"strings"
)

// Setting is a node's value of a setting that acts on the whole cluster while the node leads.
type Setting struct {
	Value string `json:"value"`
	// FileText is how a configuration file says the value, if not as Value does. It is not compared.
	FileText string `json:"file_text,omitempty"`
	// Secret is set if Value is a hash that only serves to compare. It is never shown.
	Secret bool `json:"secret,omitempty"`
	// Lasts is set if CONFIG SET would make a value the cluster's. It is not compared.
	Lasts bool `json:"lasts,omitempty"`
	// OfReplica is set beside Lasts if the node has replicaof. It is not compared.
	OfReplica bool `json:"of_replica,omitempty"`
	// DataBytes is only set for maxmemory. It is the size of the node's data, and is not compared.
	DataBytes int64 `json:"data_bytes,omitempty"`
}

// SettingDifference is such a setting in which the members differ.
type SettingDifference struct {
	Name   string         `json:"name"`
	Values []SettingValue `json:"values"`
}

// SettingValue is one value, and the nodes that have it.
type SettingValue struct {
	Value string   `json:"value"`
	Nodes []string `json:"nodes"`
}

// String describes the difference in one line.
func (d SettingDifference) String() string {
	var parts []string
	for _, v := range d.Values {
		parts = append(parts, cmp.Or(v.Value, "(empty)")+" on "+strings.Join(v.Nodes, ", "))
	}
	return d.Name + ": " + strings.Join(parts, "; ")
}
