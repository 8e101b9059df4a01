/** What becomes of a pod whose node is lost. */
export interface Outlook {
  readonly reason: string;
  /** When the pod runs on another node, if nobody acts. */
  readonly returns: 'soon' | 'late' | 'never' | 'unknown';
  /** Follows the pod's name. */
  readonly message: string;
  /** A risky command stands inside the sentence that names the risk, so that nobody copies it unread. */
  readonly next?: string;
}
