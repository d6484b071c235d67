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
  }
} INSERT AFTER .text;
