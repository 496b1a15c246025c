package wire

// Event is one line of the GET /v1/watch stream: a change with the affected objects, a progress marker,
// or the error that ends the stream.
type Event struct {
	// Cursor, if set, is a position from which a later watch can resume; all changes up to it have been
	// sent. If a log entry holds several changes, only the last one has a cursor.
	Cursor string `json:"cursor,omitempty"`
	// Change describes the changed values. It identifies the user who made the change only if the
	// watcher may read the audit log.
	Change *AuditRecord `json:"change,omitempty"`
	// Providers and Consumers hold the new state of the written objects, if requested. RemovedProviders
	// and RemovedConsumers hold the UUIDs of objects that were removed or no longer match the watch's
	// filter.
	Providers        []Provider `json:"providers,omitempty"`
	RemovedProviders []string   `json:"removed_providers,omitempty"`
	Consumers        []Consumer `json:"consumers,omitempty"`
	RemovedConsumers []string   `json:"removed_consumers,omitempty"`
	// Relist is set, in a watch with the parameter mirror, if the change also affects objects that the
	// event does not list, as the renaming of a resource class does.
	Relist bool `json:"relist,omitempty"`
	// Members is alone on its line, and has a new value of the response header Treenode-Members. Only a
	// request with that header gets such lines. Package client does not yield them.
	Members string `json:"members,omitempty"`
	// Error is set on the last line of a stream that cannot continue.
	Error *Error `json:"error,omitempty"`
}
