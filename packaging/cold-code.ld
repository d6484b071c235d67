/* Moves code that an idle machine does not run behind the rest. The kernel reads and maps a binary in large blocks,
   so unused functions between used ones cost memory. A pattern that no longer matches changes only that cost. */
SECTIONS {
  .text.cold : {
    *(.text.*core..fmt..Debug*)
    *(.text.*core..error..Error* .text.*4core5error5Error* .text.*6anyhow5error*)
    *(.text.*balsactl* .text.*clap_complete* .text.*clap_mangen*)
    *(.text.*update_from_arg_matches* .text.*_for_update*)
    /* Long sorts, and the rebalancing of maps. */
    *(.text.*4sort*quicksort* .text.*4sort6stable5drift* .text.*4sort6stable14driftsort* .text.*4sort6shared5pivot*)
    *(.text.*BalancingContext*)
    /* Each type of task has its own. */
    *(.text.*3raw8shutdown* .text.*3raw15try_read_output*)
    *(.text.*5btree6remove*)
    *(.text.*serde_saphyr*)
    *(.text.unlikely.*)
    /* Features of RocksDB that the store does not use. */
    *(.text.*rocksdb*Transaction* .text.*rocksdb*Txn* .text.*rocksdb*Backup* .text.*rocksdb*Cuckoo* .text.*rocksdb*PlainTable*)
    *(.text.*rocksdb*DBImplSecondary* .text.*rocksdb*CompactionService* .text.*rocksdb*Universal* .text.*rocksdb*WideColumn*)
    *(.text.*rocksdb*MultiScan* .text.*rocksdb*Repair* .text.*rocksdb*Replay* .text.*rocksdb*Mock* .text.*rocksdb*Encrypt*)
    /* RocksDB runs these only after many writes, or for a snapshot. */
    *(.text.*rocksdb*CompactionJob* .text.*rocksdb*CompactionIterator* .text.*rocksdb*FlushJob* .text.*rocksdb*Ingest*)
    /* Optional features of the API server. */
    *(.text.*balsa_apiserver*webhook* .text.*balsa_apiserver*egress* .text.*balsa_apiserver*kms* .text.*balsa_apiserver*oidc*)
    *(.text.*rusty_s3* .text.*prost_reflect*)
  }
  /* Every C++ file has an initializer, and every subcommand declares its flags at the start. Side by side, they map few blocks. */
  .text.start : {
    *(.text.startup .text.startup.* .text.*static_initialization_and_destruction* .text.*_GLOBAL__sub_I_*)
    *(.text.*augment_args* .text.*augment_subcommands*)
  }
} INSERT AFTER .text;
