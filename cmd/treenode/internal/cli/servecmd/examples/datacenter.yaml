# A subnet that the hosts of gpu-farm.yaml share. "treenode dev --example datacenter" loads both files.
providers:
- name: subnet
  inventories: {IPV4_ADDRESS: {ids: [10.1.0.0/24]}}
  traits: [MISC_SHARES_VIA_AGGREGATE]
  aggregates: [farm]
