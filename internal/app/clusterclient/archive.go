package clusterclient

// OpArchiveList is the operation of REDOUBT ADMIN that has the leader list its archive, and does not wait for that.
// Nodes before 1.2.0 refuse it.
const OpArchiveList = "archive-list"
