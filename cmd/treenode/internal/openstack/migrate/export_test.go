package migrate

import (
	"io"
	"slices"
)

// WriteStream writes normalised in-memory contents as a stream. Tests use it as the
// reference for Export, which streams.
func WriteStream(to io.Writer, c *Contents, at At) error {
	w := newStreamWriter(to)
	version := formatVersion
	if slices.ContainsFunc(c.Providers, func(p Provider) bool { return p.Cordon != nil }) {
		version = formatVersion2
	}
	if err := w.writeHeader(Header{Format: formatName, Version: version, At: at}, c.ResourceClasses, c.Traits); err != nil {
		return err
	}
	for i := range c.Providers {
		if err := w.writeLine(line{Provider: &c.Providers[i]}); err != nil {
			return err
		}
	}
	for i := range c.Consumers {
		if err := w.writeLine(line{Consumer: &c.Consumers[i]}); err != nil {
			return err
		}
	}
	w.count.Providers, w.count.Consumers = len(c.Providers), len(c.Consumers)
	return w.writeFooter()
}
