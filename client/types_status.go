package client

import "github.com/treenode/treenode/transport/wire"

// Status is the result of Client.Status.
type Status = wire.Status

// StatusSummary counts the GPUs of a Status.
type StatusSummary = wire.StatusSummary

// ModelCount counts the GPUs of one model.
type ModelCount = wire.ModelCount

// UserCount is the number of GPUs that a user has.
type UserCount = wire.UserCount

// HostStatus lists the GPUs of a machine.
type HostStatus = wire.HostStatus

// GPUStatus describes a GPU, or a part of a provider with several.
type GPUStatus = wire.GPUStatus

// StatusHolder is a claim, or a process without one.
type StatusHolder = wire.StatusHolder

// GPUUsage is the latest measurement of a GPU.
type GPUUsage = wire.GPUUsage

// PoolStatus describes a shared pool, such as licences.
type PoolStatus = wire.PoolStatus

// PoolShare is what one claim has of a pool.
type PoolShare = wire.PoolShare

// Queue lists waiting claims.
type Queue = wire.Queue

// QueuedClaim is a claim that waits.
type QueuedClaim = wire.QueuedClaim

// HostUsage holds the measurements of a host's GPUs.
type HostUsage = wire.HostUsage

// GPUSample is a measurement of one GPU; see HeartbeatWithUsage.
type GPUSample = wire.GPUSample

// Values of GPUStatus.State.
const (
	GPUFree         = wire.GPUFree
	GPUClaimed      = wire.GPUClaimed
	GPUUnclaimed    = wire.GPUUnclaimed
	GPUOutOfService = wire.GPUOutOfService
)

// Limits of Status, Queue and HeartbeatWithUsage.
const (
	DefaultStatusHosts = wire.DefaultStatusHosts
	MaxStatusHosts     = wire.MaxStatusHosts
	MaxQueueLimit      = wire.MaxQueueLimit
	MaxHeartbeatGPUs   = wire.MaxHeartbeatGPUs
	MaxSampleMiB       = wire.MaxSampleMiB
)
