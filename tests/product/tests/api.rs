//! The controller as a process, an agent as a process, and a real API server: what is refused, what
//! ends in a status, what a deletion does, who writes, and what an outage leaves.
//!
//! Run with `make test`, or alone: `make test STAGES="kubernetes api"`.
#![expect(clippy::disallowed_methods, reason = "a test of a running product waits by the clock")]

mod admission;
mod control;
mod git;
mod leadership;
mod lifecycle;
mod loops;
mod many;
mod namespaces;
mod old_agents;
mod once;
mod outage;
mod pools;
mod relist;
mod templates;
mod tenants;
mod world;

use world::{Checked, World};

/// Runs a scenario on an API server and an agent of its own, and prints their logs if it fails.
async fn alone(scenario: impl AsyncFnOnce(&mut World) -> Checked<()>) -> Checked<()> {
    let mut world = World::start().await?;
    if let Err(error) = scenario(&mut world).await {
        println!("{}", world.logs().await);
        return Err(error);
    }
    world.end().await
}

async fn with_controller(world: &mut World) -> Checked<()> {
    admission::install_definitions(world).await?;
    world.start_controller("first").await
}

/// Makes a test of each scenario, which runs after `prepare`.
macro_rules! tests {
    ($prepare:path => $($module:ident::$scenario:ident,)*) => {$(
        #[tokio::test]
        async fn $scenario() -> Checked<()> {
            alone(async |world| {
                $prepare(world).await?;
                $module::$scenario(world).await
            })
            .await
        }
    )*};
}

tests! { admission::install_definitions =>
    admission::definitions_install_without_a_warning,
    admission::what_breaks_a_rule_is_refused_by_name,
    admission::the_work_of_a_spec_does_not_change,
}

tests! { with_controller =>
    lifecycle::each_kind_reaches_its_end,
    lifecycle::the_examples_of_the_first_release_run,
    control::a_job_is_suspended_scaled_and_deleted_after_its_time,
    control::a_work_queue_admits_only_its_namespaces,
    loops::a_changed_training_is_updated_and_keeps_other_updates,
    lifecycle::a_spec_that_the_agents_refuse_fails,
    lifecycle::a_deleted_object_cancels_its_run,
    lifecycle::a_killed_controller_goes_on_with_the_same_run,
    templates::a_pool_wins_over_its_template,
    pools::a_pool_is_scaled_and_an_edit_of_its_deployment_is_undone,
    outage::work_goes_on_without_agents_or_api_server,
    once::a_lost_run_is_told_and_not_begun_again,
    leadership::one_of_two_writes,
}

tests! { namespaces::with_self_service =>
    namespaces::a_new_namespace_gets_the_old_data_only_from_an_administrator,
}

/// Each scenario pays for the start of an API server, so `make test` keeps to the main paths above.
/// `make test-full STAGES="kubernetes api-details"` runs these.
mod details {
    use super::*;

    tests! { admission::install_definitions => relist::no_object_is_missed_after_a_watch_expires, }

    tests! { with_controller =>
        control::a_job_pauses_at_its_budget_and_goes_on_when_that_is_raised,
        control::a_failure_passes_to_the_job_after_it_and_a_deadline_ends_a_job,
        control::an_inconclusive_gauntlet_goes_on_with_a_larger_pairs_max,
        control::the_work_queue_default_guards_every_installation,
        loops::loops_keep_their_results_until_they_are_deleted,
        git::a_fork_waits_for_the_object_that_it_names,
        git::an_edit_without_effect_gets_an_event,
        git::an_upload_is_kept_while_an_object_names_it,
        many::large_jobs_leave_the_controller_small,
        lifecycle::objects_that_cannot_be_read_stop_nobody,
        tenants::dates_that_cannot_be_read_stop_nobody,
        tenants::a_namespace_whose_calls_hang_delays_no_other,
        templates::an_empty_template_changes_nothing,
        templates::a_template_wins_over_the_defaults,
        pools::a_large_pod_template_stalls_only_its_own_pool,
        pools::a_pool_shrinks_although_its_pods_cannot_be_marked,
        pools::a_pool_shrinks_although_its_new_deployment_is_refused,
        pools::a_deleted_pool_returns_although_the_predecessor_has_gone,
        pools::a_job_says_why_its_pool_gets_no_status,
        pools::many_pools_name_their_volumes_together,
        once::more_objects_than_kept_runs_run_once,
        once::two_installations_share_no_object,
        once::a_job_waits_while_the_agents_are_older,
        once::a_run_ends_whose_object_went_without_agents,
        leadership::a_deleted_lease_is_made_again,
    }
}

/// This takes too long for `make test`: `make e2e-long` runs it.
mod beyond_ci {
    use super::*;

    tests! { with_controller => many::ten_thousand_objects_run_once_and_then_rest, }
}
