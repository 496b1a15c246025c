package client

import "github.com/treenode/treenode/transport/wire"

// Overview reports the utilization of sibling providers.
//
//	State
//	Names      []string
//	Sizes      []int64
//	Classes    []OverviewClass
//	Aggregates []OverviewAggregate
//	Places     []OverviewPlace
//	In         []int64
//	Outages    []OverviewOutage
//	Omitted    int64
type Overview = wire.Overview

// OverviewClass is a column of an Overview: the providers' total of one class.
//
//	Class    string
//	Capacity []int64
//	Used     []int64
type OverviewClass = wire.OverviewClass

// OverviewPlace is a provider in an Overview that only groups other providers.
//
//	Name string
//	In   int64
type OverviewPlace = wire.OverviewPlace

// OverviewAggregate is an aggregate with its members in an Overview.
//
//	UUID    string
//	Name    string
//	Members []int64
type OverviewAggregate = wire.OverviewAggregate

// OverviewQuery asks for the devices of some providers; see Client.Devices.
//
//	Of    []string
//	Class string
type OverviewQuery = wire.OverviewQuery

// OverviewDevices are the devices of some providers.
//
//	State
//	Devices []OverviewDevice
type OverviewDevices = wire.OverviewDevices

// OverviewDevice is a provider with inventory of a class, and the consumers that hold
// it.
//
//	Name         string
//	In           int64
//	Capacity     int64
//	Used         int64
//	OutOfService *Outage
//	Holders      []Holder
type OverviewDevice = wire.OverviewDevice
