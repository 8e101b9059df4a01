// The problems that `balsactl status` finds. Its JSON lists them, and the leader sends them to `notify-url`.

/** A namespace has at most this many problems in the list, so that it cannot crowd out another's. */
export const maxProblemsPerNamespace = 5;

/** Holds no line of a log and no value of a Secret. */
export interface StatusProblem {
  /** The same for as long as the problem lasts, such as `node/a` or `deployment/shop/web`. */
  readonly id: string;
  readonly summary: string;
  readonly cause?: string | undefined;
  readonly next: string;
  /** Present if a user of this namespace can cause the problem. */
  readonly namespace?: string | undefined;
  /** `balsactl status` exits with 1 for all other problems. */
  readonly isWarning?: boolean;
  readonly isLostNode?: boolean;
  /** A lost node may be its only reason. */
  readonly mayFollowLostNode?: boolean;
  /** It lasts until a user decides, so it is sent at once, and again if `next` changes. */
  readonly needsDecision?: boolean;
}

export const quorumProblemId = 'quorum';
