# Two claims on the providers of gpu-farm.yaml, for "treenode txn -f". A claim may take from several
# providers at once.
ops:
- claim:
    consumers:
    - uuid: 11111111-1111-4111-8111-111111111111
      project: vision
      user: ann
      type: TRAINING
      allocations:
      - {provider: host-1, resources: {VCPU: 16, MEMORY_MB: 131072}}
      - {provider: host-1-gpu-0, resources: {PGPU: 1}}
      - {provider: host-1-gpu-1, resources: {PGPU: 1}}
      - {provider: host-1-gpu-2, resources: {PGPU: 1}}
      - {provider: host-1-gpu-3, resources: {PGPU: 1}}
      - {provider: licences, resources: {CUSTOM_LICENCE: 4}}
    - uuid: 22222222-2222-4222-8222-222222222222
      project: speech
      user: bob
      type: INFERENCE
      allocations:
      - {provider: host-3, resources: {VCPU: 8, MEMORY_MB: 32768}}
      - {provider: host-3-gpu-0, resources: {PGPU: 1}}
      - {provider: licences, resources: {CUSTOM_LICENCE: 1}}
- name_consumer: {consumer: 11111111-1111-4111-8111-111111111111, name: train-7}
- name_consumer: {consumer: 22222222-2222-4222-8222-222222222222, name: chat}
