package client

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/internal/memberfile"
	"github.com/treenode/treenode/internal/memberlist"
)

// This file keeps the endpoints in step with the cluster's members. members.go has the requests for that.

// membership is what a client knows about the members of one cluster.
type membership struct {
	cluster string
	version string // of urls; empty if the next response should bring the list
	urls    []string
	// preferred is as in memberfile.State.
	preferred string
	// discarded is set once another cluster has replaced this one. The cache then stays empty.
	discarded bool
}

// membersVersion returns the value of the request header memberlist.Header.
func (s *endpoints) membersVersion() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return cmp.Or(s.members.version, memberlist.NoVersion)
}

// learn records that source has served a request for the client's cluster. list is the encoded list of members,
// or empty. It reports whether anything has changed.
func (s *endpoints) learn(source *endpoint, cluster, list string) (changed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if cluster != s.members.cluster {
		changed = s.members.cluster != ""
		s.removeIf(func(e *endpoint) bool { return e.cluster != "" })
		s.members = membership{cluster: cluster}
	}
	if list != "" {
		version, listed := memberlist.Parse(list)
		scheme, _, _ := strings.Cut(source.url, "://")
		urls := urlsWithScheme(listed, scheme)
		changed = changed || !slices.Equal(urls, s.members.urls)
		s.setMembers(urls)
		s.members.version = version
	}
	s.activateMembers(source)
	if preferred := s.preferredAfter(source); preferred != s.members.preferred {
		s.members.preferred = preferred
		changed = true
	}
	if changed {
		s.save()
	}
	return changed
}

// urlsWithScheme returns the valid URLs that have the given scheme. Another could downgrade TLS to plain text.
func urlsWithScheme(listed []string, scheme string) (urls []string) {
	for _, address := range listed {
		if u, err := parseEndpoint(address, scheme); err == nil && strings.HasPrefix(u, scheme+"://") {
			urls = append(urls, u)
		}
	}
	return urls
}

// isMember reports whether e has the address of a member. The caller holds s.mu.
func (s *endpoints) isMember(e *endpoint) bool { return slices.Contains(s.members.urls, e.url) }

// setMembers replaces the list of members. The caller holds s.mu.
func (s *endpoints) setMembers(urls []string) {
	for _, e := range s.all {
		if s.isMember(e) && !slices.Contains(urls, e.url) {
			e.failures, e.responded = max(e.failures, 1), false
		}
	}
	s.members.urls = urls
	s.removeIf(func(e *endpoint) bool { return e.discovered && !s.isMember(e) })
	s.addMembers(urls)
}

// addMembers adds the new ones of urls as standby endpoints. The caller holds s.mu.
func (s *endpoints) addMembers(urls []string) {
	for _, u := range urls {
		if s.lookup(u) == nil {
			s.all = append(s.all, &endpoint{url: u, discovered: true, cluster: s.members.cluster, standby: true, pool: s.newPool()})
			s.members.version = ""
		}
	}
}

// activateMembers lets calls use all members if reachable is one of them: the client then has a route to
// the members' own addresses. The caller holds s.mu.
func (s *endpoints) activateMembers(reachable *endpoint) {
	for _, e := range s.all {
		if e.standby && s.isMember(reachable) {
			e.standby = false
		}
	}
}

// removeIf removes endpoints, which must not be configured ones. The caller holds s.mu.
func (s *endpoints) removeIf(remove func(*endpoint) bool) {
	s.all = slices.DeleteFunc(s.all, remove)
	if remove(s.current) {
		s.current = s.all[0]
	}
}

// preferredAfter returns the URL that the next process should try first, now that source has responded. It
// changes only after a failure, so that the file is seldom written. The caller holds s.mu.
func (s *endpoints) preferredAfter(source *endpoint) string {
	if first := s.all[0]; first == source || first.failures == 0 {
		return ""
	}
	if e := s.lookup(s.members.preferred); e != nil && e.failures == 0 {
		return e.url
	}
	return source.url
}

// save starts to update the cache, if there is one. The caller holds s.mu.
func (s *endpoints) save() {
	if s.cacheDir == "" {
		return
	}
	var state memberfile.State
	if m := s.members; !m.discarded {
		state = memberfile.State{Cluster: m.cluster, Members: m.urls, Preferred: m.preferred}
	}
	s.cache.Save(memberfile.Path(s.cacheDir, s.configuredURLs), state)
}

// hasLeft reports whether the client has a list of members that lacks the URL u.
func (s *endpoints) hasLeft(u string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.members.urls) > 0 && !slices.Contains(s.members.urls, u)
}

// savedCluster returns the ID of the cluster in the cache, or "".
func (s *endpoints) savedCluster() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cacheDir == "" || s.members.discarded {
		return ""
	}
	return s.members.cluster
}

// discard records that a cluster was replaced. The next process starts without its members. discard returns them,
// and whether the cache had the cluster until now.
func (s *endpoints) discard(cluster string) (members []string, wasSaved bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if cluster != s.members.cluster || s.members.discarded {
		return nil, false
	}
	s.members.discarded = true
	s.save()
	return s.members.urls, s.cacheDir != ""
}

// prefer makes calls try the endpoint with the URL u first.
func (s *endpoints) prefer(u string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.lookup(u); e != nil {
		e.failures, e.cooldownUntil = 0, time.Time{}
		s.current = e
	}
}

// withMembers returns all endpoints, and the URLs of the members among them.
func (s *endpoints) withMembers() (all []*endpoint, members []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.all), s.members.urls
}

// loadCache starts a new client with the cache in dir.
func (s *endpoints) loadCache(dir string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cacheDir = dir
	saved := memberfile.LoadWithin(memberfile.Path(dir, s.configuredURLs), maxLoadWait)
	s.members = membership{cluster: saved.Cluster, preferred: saved.Preferred}
	s.setMembers(urlsWithScheme(saved.Members, "https"))
	if e := s.lookup(saved.Preferred); e != nil && e != s.all[0] {
		s.all[0].failures = 1
		s.current = e
		s.skipped.Store(s.all[0])
	}
	s.activateMembers(s.current)
}

// merge adds the members that another process has learned, unless they belong to another cluster.
func (s *endpoints) merge(cluster string, urls []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.members.cluster = cmp.Or(s.members.cluster, cluster)
	if cluster != "" && cluster == s.members.cluster {
		s.addMembers(urlsWithScheme(urls, "https"))
	}
}

// standbys returns the endpoints that calls do not use yet.
func (s *endpoints) standbys() []*endpoint {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.all), func(e *endpoint) bool { return !e.standby })
}

// markReachable records that a probe has found a node of the given cluster at e.
func (s *endpoints) markReachable(e *endpoint, cluster string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if cluster != s.members.cluster {
		return
	}
	e.standby, e.failures = false, 0
	if e == s.all[0] {
		s.members.preferred = ""
		s.save()
	}
}
