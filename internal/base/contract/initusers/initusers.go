// Package initusers has the ACL users that "redoubt init" gives a cluster beside the administrator, who is the user
// default. The rules are in the syntax of ACL SETUSER, without the state and the passwords.
package initusers

// App is the user of applications, and AppRules lets it use all data but not operate the cluster.
const (
	App      = "app"
	AppRules = "~* &* +@all -@admin"
)

// Monitor is the user of Prometheus, and MonitorRules lets it read the metrics and the members, but no data.
const (
	Monitor      = "monitor"
	MonitorRules = "+info +ping"
)
