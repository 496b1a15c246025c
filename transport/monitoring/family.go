package monitoring

import "github.com/prometheus/client_golang/prometheus"

// family is the documentation of one metric.
type family struct {
	name, kind, help string
	labels           []string
}

// families creates and registers metrics, and records each for the documentation.
type families struct {
	registry *prometheus.Registry
	all      []family
	err      error // the first registration error
}

func (f *families) document(kind, name, help string, labels []string) {
	f.all = append(f.all, family{name, kind, help, labels})
}

func (f *families) register(c prometheus.Collector) {
	if err := f.registry.Register(c); err != nil && f.err == nil {
		f.err = err
	}
}

func (f *families) counter(name, help string, labels ...string) *prometheus.CounterVec {
	f.document("counter", name, help, labels)
	c := prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
	f.register(c)
	if len(labels) == 0 {
		c.WithLabelValues() // export the series from the start, at zero
	}
	return c
}

func (f *families) gauge(name, help string) prometheus.Gauge {
	f.document("gauge", name, help, nil)
	g := prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
	f.register(g)
	return g
}

func (f *families) gaugeVec(name, help string, labels ...string) *prometheus.GaugeVec {
	f.document("gauge", name, help, labels)
	g := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: help}, labels)
	f.register(g)
	return g
}

// initSeries exports a counter's series at zero before their first increment, which
// rate() would otherwise miss.
func initSeries(c *prometheus.CounterVec, values ...string) {
	for _, v := range values {
		c.WithLabelValues(v)
	}
}

func (f *families) histogram(name, help string, buckets []float64, labels ...string) *prometheus.HistogramVec {
	f.document("histogram", name, help, labels)
	h := prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: name, Help: help, Buckets: buckets}, labels)
	f.register(h)
	if len(labels) == 0 {
		h.WithLabelValues()
	}
	return h
}

// scrapeGauge is a gauge whose value is computed on each scrape.
type scrapeGauge struct{ desc *prometheus.Desc }

func (f *families) scrapeGauge(name, help string, labels ...string) scrapeGauge {
	f.document("gauge", name, help, labels)
	return scrapeGauge{prometheus.NewDesc(name, help, labels, nil)}
}

// send adds a value to a scrape.
func (p scrapeGauge) send(out chan<- prometheus.Metric, value float64, labels ...string) {
	out <- prometheus.MustNewConstMetric(p.desc, prometheus.GaugeValue, value, labels...)
}

// scrapeCounter is a counter whose value is read on each scrape.
type scrapeCounter struct{ desc *prometheus.Desc }

func (f *families) scrapeCounter(name, help string, labels ...string) scrapeCounter {
	f.document("counter", name, help, labels)
	return scrapeCounter{prometheus.NewDesc(name, help, labels, nil)}
}

// send adds a value to a scrape.
func (p scrapeCounter) send(out chan<- prometheus.Metric, value float64, labels ...string) {
	out <- prometheus.MustNewConstMetric(p.desc, prometheus.CounterValue, value, labels...)
}
