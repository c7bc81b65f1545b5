// Package clienttest contains Go programs that use popular Redis libraries as their manuals show, and check the
// results. It is a separate module so that the server does not depend on those libraries. The tests in
// integration/clienttest build it, and pass the server addresses in REDOUBT_ADDRS. The programs run concurrently, so
// each must use its own key names.
package clienttest
